/** The pages of the shop. `html` escapes every value. */
import type { Page } from '@kv/collections';
import { html } from 'hono/html';
import type { Order, User } from './data.ts';

type Html = ReturnType<typeof html>;
type Stock = readonly { readonly product: string; readonly count: number }[];

const layout = (title: string, body: Html) => html`<!doctype html>
  <html lang="en">
    <meta charset="utf-8" />
    <meta name="viewport" content="width=device-width" />
    <title>${title}</title>
    <style>
      :root { color-scheme: light dark; font: 17px/1.5 system-ui, sans-serif; }
      body { max-width: 36rem; margin: 2rem auto; padding: 0 1rem; }
      nav, form { display: flex; flex-wrap: wrap; gap: 0.75rem; align-items: center; margin: 0.5rem 0; }
      form > span { flex: 1; }
      input, button { font: inherit; padding: 0.25rem 0.6rem; }
    </style>
    <nav><a href="/">Shop</a><a href="/warehouse">Warehouse</a></nav>
    <h1>${title}</h1>
    ${body}
  </html>`;

const productForms = (stock: Stock, action: string, label: string, quantity: number) =>
  stock.map(
    ({ product, count }) => html`<form method="post" action="${action}" aria-label="${product}">
      <span><b>${product}</b>, ${count} in stock</span>
      <input type="hidden" name="product" value="${product}" />
      <input type="hidden" name="requestId" value="${crypto.randomUUID()}" />
      <input type="number" name="quantity" value="${quantity}" min="1" max="99" aria-label="Quantity" />
      <button>${label}</button>
    </form>`,
  );

const orderLink = ({ id, quantity, product }: Order) => html`<a href="/orders/${id}">${quantity} × ${product}</a>`;

export const messagePage = (text: string) => layout('Sorry', html`<p role="alert">${text}</p>`);

export const welcomePage = () =>
  layout(
    'Tea, ink and paper',
    html`<form method="post" action="/customers">
      <input name="name" placeholder="Name" aria-label="Name" size="12" required />
      <input name="email" type="email" placeholder="E-mail" aria-label="E-mail" required />
      <button>Sign up</button>
    </form>`,
  );

export const customerPage = (user: User, stock: Stock, { items, cursor }: Page<Order>) =>
  layout(
    `Hello, ${user.name}`,
    html`${productForms(stock, `/customers/${user.id}/orders`, 'Buy', 1)}
      <h2>Your orders</h2>
      <ul>
        ${items.map((order) => html`<li>${orderLink(order)}, ${order.status}</li>`)}
      </ul>
      ${cursor && html`<a href="?cursor=${cursor}">Older orders</a>`}`,
  );

export const orderPage = (order: Order) =>
  layout(
    `${order.quantity} × ${order.product}`,
    html`<p>Your order is <b role="status">${order.status}</b>. This page follows it.</p>
      <a href="/customers/${order.customer}">Buy more</a>
      <script>
        new EventSource(location.pathname + '/status').onmessage = ({ data }) => {
          document.querySelector('[role=status]').textContent = data;
        };
      </script>`,
  );

export const warehousePage = (stock: Stock, { items }: Page<Order>) =>
  layout(
    'Warehouse',
    html`${productForms(stock, '/warehouse/deliveries', 'Add', 10)}
      <h2>To ship</h2>
      ${items.map(
        (order) => html`<form method="post" action="/orders/${order.id}/ship">
          <span>${orderLink(order)}</span><button>Ship</button>
        </form>`,
      )}`,
  );
