/** All data of the shop, and every change to it. */
import type { KvClient } from '@kv/client-sdk';
import { collection, counters, openDatabase, queue, type RecordOf } from '@kv/collections';
import { z } from 'zod';

export const products = ['tea', 'ink', 'paper'] as const;

export const User = z.object({ name: z.string().trim().min(1).max(100), email: z.email().max(200) });
export const Purchase = z.object({ product: z.enum(products), quantity: z.coerce.number().int().min(1).max(99) });
const Order = Purchase.extend({
  customer: z.string(),
  status: z.enum(['placed', 'confirmed', 'shipped']),
  at: z.date(),
});
const Mail = z.object({ to: z.string(), order: z.string(), text: z.string() });

export type User = RecordOf<typeof User>;
export type Order = RecordOf<typeof Order>;
export type Mail = z.output<typeof Mail>;
export type Shop = Awaited<ReturnType<typeof openShop>>;

export async function openShop(kv: KvClient, send: (mail: Mail) => Promise<void>) {
  const db = await openDatabase(kv, 'shop', {
    users: collection(User, { unique: { email: (user) => user.email.toLowerCase() } }),
    orders: collection(Order, { indexes: { byCustomer: ['customer', 'at'], byStatus: ['status', 'at'] } }),
    stock: counters(),
    mail: queue(Mail),
  });

  db.mail.work(
    async (mail) => {
      await send(mail);
      // A job may run twice, so this must not undo a later status.
      await db.orders.patch(mail.order, ({ status }) => ({ status: status === 'placed' ? 'confirmed' : status }));
    },
    { concurrency: 8 },
  );

  /** Returns the id of the order. A form that is sent twice has the same `requestId`, and orders once. */
  const buy = (user: User, { product, quantity }: z.output<typeof Purchase>, requestId: string) =>
    db.transaction(
      (tx) => {
        tx.stock.add(product, -quantity, { min: 0 });
        const order = tx.orders.insert({ customer: user.id, product, quantity, status: 'placed', at: new Date() });
        tx.mail.enqueue({ to: user.email, order, text: `Thank you for ordering ${quantity} × ${product}.` });
        return order;
      },
      { idempotencyKey: `${user.id}/${requestId}` },
    );

  const ship = (id: string) =>
    db.transaction(async (tx) => {
      const order = await tx.orders.get(id);
      if (order?.status !== 'confirmed') return;
      const user = await tx.users.get(order.customer);
      await tx.orders.patch(id, { status: 'shipped' });
      const text = `Your ${order.product} is on its way.`;
      if (user !== undefined) tx.mail.enqueue({ to: user.email, order: id, text });
    });

  const stock = () => Promise.all(products.map(async (product) => ({ product, count: await db.stock.get(product) })));

  return { db, buy, ship, stock };
}
