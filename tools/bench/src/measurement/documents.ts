/**
 * Generated JSON documents. Real JSON of 10 kB shrinks to 1 to 3 kB, and takes another way through a store than values that
 * shrink to half. Each document is an order with a history of events: the field names repeat, and the ids, numbers and texts vary.
 */
import type { Random } from './random.ts';

/** The size of every document. Where the benches take a size of values, this one stands for documents. */
export const documentBytes = 10_240;

const words =
  `parcel customer asked delivery warehouse delayed because address invoice payment refund arrived damaged replacement
  courier weekend please confirm before after morning neighbour signed missing discount voucher changed colour larger`.split(
    /\s+/,
  );
const people = ['ada.okafor', 'jonas.lindqvist', 'mei.tanaka', 'rafael.duarte', 'priya.raman', 'noor.haddad'];
const types = ['order.updated', 'payment.authorized', 'shipment.label_created', 'comment.added'];

export function makeDocument(random: Random): Buffer {
  const pick = (from: readonly string[]): string => from[random.below(from.length)] ?? '';
  const text = (count: number): string => Array.from({ length: count }, () => pick(words)).join(' ');
  const id = (): string => random.next().toString(16).padStart(8, '0');
  const url = `https://api.shop.example/v2/merchants/${id()}/orders/${id()}`;
  const staff = [pick(people), pick(people)];
  let time = Date.UTC(2025, 0, 1) + random.below(30_000_000) * 1000;
  const makeEvent = (sequence: number): object => {
    const login = pick(staff);
    const profile = `https://api.shop.example/v2/staff/${login}`;
    return {
      id: id(),
      request_id: [id(), id(), id()].join('-'),
      sequence,
      type: pick(types),
      created_at: new Date((time += random.below(4000) * 1000)).toISOString(),
      actor: { login, url: profile, avatar_url: `${profile}/avatar`, teams_url: `${profile}/teams`, is_admin: false },
      amount: { value: random.below(50_000) / 100, currency: 'EUR', tax_included: true },
      ...(random.below(4) > 0 && { comment: text(6 + random.below(10)) }),
      ...(random.below(3) === 0 && { parcel: { weight_grams: random.below(9000), insured: random.below(2) === 0 } }),
      links: { order: url, items: `${url}/items`, payments: `${url}/payments`, shipments: `${url}/shipments` },
    };
  };
  const document = { url, title: text(5), status: 'open', events: [] as object[], notes: '' };
  for (let bytes = JSON.stringify(document).length; ;) {
    const event = makeEvent(document.events.length + 1);
    bytes += JSON.stringify(event).length + 1;
    if (bytes > documentBytes) break;
    document.events.push(event);
  }
  const left = documentBytes - JSON.stringify(document).length;
  document.notes = text(left).slice(0, left);
  return Buffer.from(JSON.stringify(document));
}
