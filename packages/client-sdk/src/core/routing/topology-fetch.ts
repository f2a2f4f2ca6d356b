/** Asks one node for the topology. */
import type { Stamp } from '@kv/quorum';
import type { Message, TopologyState } from '@kv/wire';
import type { Peers } from '../transport/peers.ts';
import type { Timers } from '../transport/ports.ts';
import { greetingMsAt, type LossCause } from '../transport/session.ts';
import { messageOf } from '../values/errors.ts';

export interface TopologyFetchDependencies {
  readonly timers: Timers;
  readonly peers: Pick<Peers, 'at'>;
  readonly stamp: () => Stamp;
  /** Throws if the client cannot use the topology. */
  readonly learn: (state: TopologyState) => void;
}

export interface FetchOptions {
  /** The time limit for the answer and for a new link. It applies only if it is longer than the default. */
  readonly withinMs?: number | undefined;
  /** If true, the node consults a majority of the voters before it answers. */
  readonly ofVoters?: boolean;
  /** If true, the answer also includes the copies per data centre, and says which keyspaces keep their changes. */
  readonly spread?: boolean;
}

export type Fetched =
  | { readonly state: TopologyState; readonly failure?: undefined }
  | { readonly failure: string; readonly cause?: LossCause | undefined };

/** How long a node may take to send its topology, beside the time to connect. */
const afterGreetingMs = 1000;
/** After this time without an answer, the link is checked. */
const suspectAfterMs = 75;
/** No keyspace has this id. A node asks the voters before it serves a request for a keyspace that it does not know. */
const noKeyspaceId = 2 ** 32 - 1;

/** Fetches the topology from one node, and passes it to `learn` before resolving. Never rejects. */
export async function fetchTopology(
  dependencies: TopologyFetchDependencies,
  address: string,
  options: FetchOptions = {},
): Promise<Fetched> {
  const answer = await ask(dependencies, address, options);
  if (!('type' in answer)) return answer;
  // A node that checks permissions answers UNKNOWN_KEYSPACE after consulting the voters. Its topology is then current, so fetch it with a
  // plain request.
  if (options.ofVoters === true && answer.type === 'error' && answer.code === 'UNKNOWN_KEYSPACE') {
    return fetchTopology(dependencies, address);
  }
  if (answer.type !== 'topology') return { failure: `answered with ${answer.type}` };
  try {
    dependencies.learn(answer);
    return { state: answer };
  } catch (error) {
    return { failure: `its topology cannot be used: ${messageOf(error)}` };
  }
}

function ask(
  dependencies: TopologyFetchDependencies,
  address: string,
  options: FetchOptions,
): Promise<Message | Fetched> {
  const { timers, peers, stamp } = dependencies;
  const { withinMs = 0, ofVoters = false, spread = false } = options;
  const session = peers.at(address).connect(Math.max(withinMs, greetingMsAt(address)));
  if (session === undefined) return Promise.resolve({ failure: 'the client was closed' });
  const header = { epoch: 0, keyspaceId: ofVoters ? noKeyspaceId : 0, deadlineMs: 0 };
  const answerMs = Math.max(withinMs, greetingMsAt(address) + afterGreetingMs);
  return new Promise((resolve) => {
    const end = (result: Parameters<typeof resolve>[0]): void => {
      suspicion.cancel();
      deadline.cancel();
      resolve(result);
    };
    const suspicion = timers.set(suspectAfterMs, () => peers.at(address).checkLink());
    const deadline = timers.set(answerMs, () => {
      session.forget(pending);
      end({ failure: `no answer in ${answerMs} ms` });
    });
    const pending = session.ask({
      message: () => ({ type: 'topology-request', ...(spread && { spread, journals: true }) }),
      header: (operationId) => ({ ...header, stamp: stamp(), operationId }),
      answered: ({ message }) => end(message),
      lost: (failure, cause) => end(cause === 'replaced' ? ask(dependencies, address, options) : { failure, cause }),
      unsendable: (error) => {
        throw error;
      },
    });
  });
}
