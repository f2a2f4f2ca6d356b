/** `GET /ui`: the dashboard. Its files hold no data, so they need no token. They are not part of the API. */
import { randomBytes } from 'node:crypto';
import type { HonoRequest, MiddlewareHandler } from 'hono';
import { Problem } from '../../../base/problem-details.ts';
import { type DashboardFile, type DashboardFiles, findDashboard, readDashboard } from './dashboard-files.ts';

export interface DashboardOptions {
  /** The origin of the program that offers "Try it". */
  readonly starter?: string | undefined;
  /** Returns undefined if the dashboard is not built. Default: its place in the package or the clone. */
  readonly findFolder?: () => string | undefined;
}

export function serveDashboard({ starter, findFolder = findDashboard }: DashboardOptions = {}): MiddlewareHandler {
  let reading: Promise<DashboardFiles> | undefined;
  const read = async (): Promise<DashboardFiles> => {
    const folder = findFolder();
    if (folder !== undefined) return readDashboard(folder);
    throw new Problem('NOT_FOUND', 'the dashboard is not built: npm start builds it');
  };
  return async ({ req }, next) => {
    const match = /^\/ui(?:\/(.*))?$/.exec(req.path);
    if (match === null) return next();
    if (req.method !== 'GET' && req.method !== 'HEAD') {
      throw new Problem('METHOD_NOT_ALLOWED', 'this path takes GET, HEAD', { headers: { allow: 'GET, HEAD' } });
    }
    const [, name] = match;
    // The page names its files and the API by relative paths, so it also works below a path of a proxy.
    if (name === undefined) return new Response(null, { status: 308, headers: { location: 'ui/' } });
    const files = await (reading ??= read()).catch((error: unknown) => {
      reading = undefined;
      throw error;
    });
    const file = files.get(name || 'index.html');
    if (file === undefined) throw new Problem('NOT_FOUND', 'the dashboard has no such file; the dashboard is at /ui/');
    return file.contentType.startsWith('text/html') ? page(file, starter) : asset(file, req);
  };
}

/**
 * Returns the page with a policy that allows only scripts with its nonce. `'self'` would let any stored value run as a script, because
 * values have URLs of this origin.
 */
function page({ bytes, contentType }: DashboardFile, starter = ''): Response {
  const nonce = randomBytes(16).toString('base64');
  const policy = [
    "default-src 'none'",
    `script-src 'nonce-${nonce}'`,
    `style-src 'nonce-${nonce}'`,
    "img-src 'self' blob:",
    "font-src 'self'",
    `connect-src 'self' ${starter}`.trim(),
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ];
  const html = bytes.toString().replaceAll('{nonce}', nonce).replace('{starter}', starter);
  return new Response(html, {
    headers: {
      'content-type': contentType,
      'content-security-policy': policy.join('; '),
      'cache-control': 'no-store',
      'referrer-policy': 'same-origin',
      'x-content-type-options': 'nosniff',
      'x-frame-options': 'DENY',
    },
  });
}

function asset({ bytes, gzipped, contentType }: DashboardFile, request: HonoRequest): Response {
  const isGzipped = gzipped.length < bytes.length && /\bgzip\b/.test(request.header('accept-encoding') ?? '');
  const hasHashInName = /-[\w-]{8}\.\w+$/.test(request.path);
  return new Response(new Uint8Array(isGzipped ? gzipped : bytes), {
    headers: {
      'content-type': contentType,
      'cache-control': hasHashInName ? 'max-age=31536000, immutable' : 'no-cache',
      'x-content-type-options': 'nosniff',
      vary: 'accept-encoding',
      ...(isGzipped && { 'content-encoding': 'gzip' }),
    },
  });
}
