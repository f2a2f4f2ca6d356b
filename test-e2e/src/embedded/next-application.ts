/** A Next.js application, by file. Its pages and its route each evaluate `lib/db.js`. The settings are those of the README of `@kv/embedded`. */
export const nextApplication = {
  'next.config.mjs': `export default { serverExternalPackages: ['kv'], experimental: { cpus: 1 } };`,
  'lib/db.js': `
import { openKv } from 'kv/embedded';

export const edition = 'first edition';
export const kv = await openKv({ data: '.data', timeoutMs: 60_000 });
await kv.keyspaces.ensure('counts', { mode: 'strong', replicas: 3 });
`,
  'app/layout.js': `export default function Layout({ children }) { return <html><body>{children}</body></html>; }`,
  'app/page.js': `
import { edition, kv } from '../lib/db.js';

export const dynamic = 'force-dynamic';
export default async function Page() {
  return <p>{edition + ', visits: ' + (await kv.keyspace('counts').get('visits'))}</p>;
}
`,
  'app/static/page.js': `
import { kv } from '../../lib/db.js';

export default async function Page() {
  return <p>{'built at: ' + (await kv.keyspace('counts').get('visits'))}</p>;
}
`,
  'app/visit/route.js': `
import { edition, kv } from '../../lib/db.js';

export async function POST() {
  return new Response(edition + ': ' + (await kv.keyspace('counts').increment('visits')));
}
`,
};
