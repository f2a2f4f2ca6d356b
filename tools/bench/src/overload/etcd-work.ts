/** The workloads on etcd, through `etcd3`. */
import { randomUUID } from 'node:crypto';
import { Etcd3, EtcdError, GRPCGenericError, GRPCResourceExhastedError, type IOptions, STMConflictError } from 'etcd3';
import {
  anyKey,
  anyPage,
  anyPutKey,
  checkPage,
  newOrder,
  pageEntries,
  storePages,
  type Target,
  value,
  type Work,
} from './workloads.ts';

/** As in `@kv/collections`. */
const defaultRetryMs = 10_000;

const within = (timeoutMs: number | undefined): { deadline?: number } =>
  timeoutMs === undefined ? {} : { deadline: Date.now() + timeoutMs };

/** Wraps the error of a call, so that the client does not open a new connection after each timeout. */
class CallError extends Error {}

type Call = () => Promise<unknown>;

/**
 * By default the client retries, and stops sending for 5 s after three timeouts. The bench would measure that instead
 * of etcd, so `boundWork` limits the calls in its place.
 */
const faultHandling = {
  global: { execute: (call: Call) => call() },
  host: () => ({
    execute: (call: Call) =>
      call().catch((cause: unknown) => Promise.reject(new CallError('the call failed', { cause }))),
  }),
} as unknown as NonNullable<IOptions['faultHandling']>;

export async function openEtcdWork({ workload, addresses }: Target): Promise<Work> {
  const client = new Etcd3({ hosts: addresses.map((address) => `http://${address}`), faultHandling });
  const put = (key: string, timeoutMs?: number) => client.put(key).value(value).options(within(timeoutMs)).exec();
  if (workload === 'transaction')
    return {
      explain: (error) => explain(error, false),
      call: (timeoutMs) => order(client, timeoutMs),
    };
  if (workload === 'scan') {
    await storePages(put);
    const call: Work['call'] = async (timeoutMs) =>
      checkPage((await client.getAll().prefix(anyPage()).limit(pageEntries).options(within(timeoutMs)).exec()).kvs);
    return { explain: (error) => explain(error, false), call };
  }
  // etcd cannot add, so it writes both keys. Its client has no transaction without a condition.
  const change: Work['call'] = (timeoutMs) =>
    client
      .if('a', 'Mod', '>', -1)
      .then(client.put(anyKey('a')).value(1), client.put(anyKey('b')).value(-1))
      .options(within(timeoutMs))
      .commit();
  return {
    explain: (error) => explain(error, true),
    call: workload === 'atomic' ? change : (timeoutMs) => put(anyPutKey(), timeoutMs),
  };
}

/** Tells a failed write from a failed read before it, which has changed nothing. */
class CommitError extends Error {}

/** Writes the keys that a transaction of `@kv/collections` writes. After a conflict, the answer has the counter's new value. */
async function order(client: Etcd3, timeoutMs: number | undefined): Promise<void> {
  const [id, { item, user, mail }] = [randomUUID(), newOrder()];
  const [options, retryUntil] = [within(timeoutMs), performance.now() + (timeoutMs ?? defaultRetryMs)];
  let [stock] = (await client.get(item).options(options).exec()).kvs;
  while (performance.now() < retryUntil) {
    const { succeeded, responses } = await client
      .if(item, 'Mod', '==', stock?.mod_revision ?? '0')
      .and(`email/${user.email}`, 'Create', '==', 0)
      .then(
        client.put(item).value(Number(stock?.value ?? 0) + 1),
        client.put(`users/${id}`).value(JSON.stringify(user)),
        client.put(`email/${user.email}`).value(id),
        client.put(`team/${user.team}/${id}`).value(id),
        client.put(`mail/${id}`).value(JSON.stringify(mail)),
      )
      .else(client.get(item))
      .options(options)
      .commit()
      .catch((cause: unknown) => Promise.reject(new CommitError('the commit failed', { cause })));
    if (succeeded) return;
    stock = responses[0]?.response_range.kvs[0];
  }
  throw new STMConflictError();
}

function explain(error: unknown, isWrite: boolean): ReturnType<Work['explain']> {
  if (error instanceof CommitError) return explain(error.cause, true);
  if (error instanceof CallError) return explain(error.cause, isWrite);
  if (error instanceof STMConflictError) return { code: 'CONTENDED', isUnknown: false };
  if (error instanceof GRPCResourceExhastedError) return { code: 'TOO_MANY_REQUESTS', isUnknown: false };
  const isOfEtcd = error instanceof GRPCGenericError || error instanceof EtcdError;
  return isOfEtcd ? { code: error.constructor.name, isUnknown: isWrite } : undefined;
}
