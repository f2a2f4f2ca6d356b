/** A bare Hono route over a `Map`: the least that an HTTP server with our framework does for a key. */
import { serve } from '@hono/node-server';
import { Hono } from 'hono';

const path = '/v1/keyspaces/:keyspace/keys/:key';
const values = new Map<string, Uint8Array<ArrayBuffer>>();

const app = new Hono()
  .get(path, (context) => {
    const value = values.get(context.req.param('key'));
    return value === undefined ? context.notFound() : context.body(value);
  })
  .put(path, async (context) => {
    values.set(context.req.param('key'), new Uint8Array(await context.req.arrayBuffer()));
    return context.body(null, 204);
  });

serve({ fetch: app.fetch, hostname: '127.0.0.1', port: Number(process.argv[2]) }, () => process.send?.('listening'));
process.once('disconnect', () => process.exit(0));
