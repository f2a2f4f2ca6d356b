/**
 * Rules for web pages of other origins. Their requests come from the browser of a user, and may present the user's certificate: no page
 * may use that unless its origin is named.
 */
import type { MiddlewareHandler } from 'hono';
import { cors } from 'hono/cors';
import { Problem } from '../../base/problem-details.ts';

/** Headers of answers, beside those that every page may read. */
const readable = [
  ...['ETag', 'Retry-After', 'Allow', 'KV-Outcome', 'KV-Version', 'KV-Winner', 'KV-Deadline'],
  ...['KV-Siblings', 'KV-Context', 'KV-Receipt', 'KV-Behind'],
];

/**
 * Tells browsers which pages may ask and read the answers.
 * @param allowed origins, or `*`
 * @param areCertified clients present certificates. A browser does so only for a page whose origin the answer names, and then it takes no
 * `*` for the names of headers
 */
export function letPagesAsk(allowed: readonly string[], areCertified: boolean): MiddlewareHandler {
  const others = allowed.includes('*') ? '*' : null;
  return cors({
    origin: (origin) => (allowed.includes(origin) ? origin : others),
    credentials: areCertified,
    exposeHeaders: ['*', ...readable],
    maxAge: 600,
  });
}

/**
 * Refuses every `POST` of a page that may do nothing. A browser asks the node before it sends a `PUT` or a `DELETE` for a page. But it
 * sends a simple `POST` at once, with the user's certificate, so that any page that the user opens could change data.
 * @param allowed origins, or `*`
 */
export function refuseForeignPages(allowed: readonly string[]): MiddlewareHandler {
  return ({ req }, next) => {
    const site = req.header('sec-fetch-site');
    const origin = req.header('origin') ?? '';
    // Without TLS browsers tell the site only to their own machine, but the origin of a POST to everybody. It may be `null`.
    const isForeign =
      site === undefined
        ? /^null$|:\/\//.test(origin) && !origin.endsWith(`://${req.header('host') ?? ''}`)
        : site === 'cross-site' || site === 'same-site';
    // A browser asks before it sends this header.
    const hasToken = /^Bearer /i.test(req.header('authorization') ?? '');
    const mayWrite = hasToken || allowed.includes('*') || allowed.includes(origin);
    if (req.method !== 'POST' || !isForeign || mayWrite) return next();
    throw new Problem('ORIGIN_REFUSED', 'a web page of another origin may write only if --cors names its origin');
  };
}
