/** The routes of the shop. It has no passwords: every visitor can open every page. */
import { KvError } from '@kv/client-sdk';
import { CollectionError } from '@kv/collections';
import { Hono } from 'hono';
import { csrf } from 'hono/csrf';
import { HTTPException } from 'hono/http-exception';
import { streamSSE } from 'hono/streaming';
import { z } from 'zod';
import { Purchase, type Shop, User } from './data.ts';
import { customerPage, messagePage, orderPage, warehousePage, welcomePage } from './pages.ts';

export function createApp({ db, buy, ship, stock }: Shop): Hono {
  const app = new Hono().use(csrf());

  app.get('/', (c) => c.html(welcomePage()));

  app.post('/customers', async (c) => {
    const id = await db.users.insert(User.parse(await c.req.parseBody()));
    return c.redirect(`/customers/${id}`, 303);
  });

  app.get('/customers/:id', async (c) => {
    const user = found(await db.users.get(c.req.param('id')));
    const latest = db.orders.byCustomer.page(user.id, {
      order: 'descending',
      limit: 10,
      cursor: c.req.query('cursor'),
    });
    return c.html(customerPage(user, ...(await Promise.all([stock(), latest]))));
  });

  app.post('/customers/:id/orders', async (c) => {
    const user = found(await db.users.get(c.req.param('id')));
    const form = Purchase.extend({ requestId: z.uuid() }).parse(await c.req.parseBody());
    return c.redirect(`/orders/${await buy(user, form, form.requestId)}`, 303);
  });

  app.get('/orders/:id', async (c) => c.html(orderPage(found(await db.orders.get(c.req.param('id'))))));

  app.get('/orders/:id/status', (c) =>
    streamSSE(c, async (stream) => {
      const states = db.orders.watch(c.req.param('id'));
      stream.onAbort(() => void states.return());
      for await (const order of states) await stream.writeSSE({ data: order?.status ?? 'unknown' });
    }),
  );

  app.get('/warehouse', async (c) => c.html(warehousePage(await stock(), await db.orders.byStatus.page('confirmed'))));

  app.post('/warehouse/deliveries', async (c) => {
    const { product, quantity } = Purchase.parse(await c.req.parseBody());
    await db.stock.add(product, quantity);
    return c.redirect('/warehouse', 303);
  });

  app.post('/orders/:id/ship', async (c) => {
    await ship(c.req.param('id'));
    return c.redirect('/warehouse', 303);
  });

  app.onError((error, c) => {
    const code = error instanceof CollectionError || error instanceof KvError ? error.code : undefined;
    if (code === 'DUPLICATE') return c.html(messagePage('This e-mail address has an account already.'), 409);
    if (code === 'OUT_OF_BOUNDS') return c.html(messagePage('We do not have that many in stock.'), 409);
    if (code === 'INVALID_CURSOR') return c.html(messagePage('This link is damaged.'), 400);
    if (error instanceof z.ZodError) return c.html(messagePage(z.prettifyError(error)), 400);
    if (error instanceof HTTPException) return error.getResponse();
    console.error(error);
    return c.html(messagePage('Something went wrong. It is safe to send an order again.'), 503);
  });

  return app;
}

function found<Item>(item: Item | undefined): Item {
  if (item === undefined) throw new HTTPException(404, { message: 'There is no such page.' });
  return item;
}
