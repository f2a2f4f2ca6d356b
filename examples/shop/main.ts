/** Starts the shop: on a folder, or on the cluster that KV_URL names. */
import { serve } from '@hono/node-server';
import { connect, fromEnv } from '@kv/client-sdk';
import { openKv } from '@kv/embedded';
import { createApp } from './app.ts';
import { openShop, products } from './data.ts';

const { KV_URL, SHOP_DATA = 'examples/shop/.data', PORT = '3000' } = process.env;

const kv = KV_URL ? await connect(fromEnv()) : await openKv({ data: SHOP_DATA });
const shop = await openShop(kv, ({ to, text }) => Promise.resolve(console.log(`mail to ${to}: ${text}`)));

// A shop without orders gets its first stock.
if ((await shop.db.orders.page({ limit: 1 })).items.length === 0) {
  await shop.db.transaction(async ({ stock }) => {
    for (const product of products) if ((await stock.get(product)) === 0) stock.set(product, 35);
  });
}

const server = serve({ fetch: createApp(shop).fetch, hostname: '127.0.0.1', port: Number(PORT) }, ({ port }) =>
  console.log(`the shop is open at http://127.0.0.1:${port}`),
);

async function stop(): Promise<void> {
  server.close();
  await shop.db.close();
  await kv.close();
  // The pages of orders would keep their connections open.
  process.exit(0);
}
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void stop());
