/** The servers of a ring: their ids, capacities and failure domains. */
import { wrongType } from './arguments.ts';
import { RingError } from './errors.ts';

export interface Server {
  readonly id: string;
  /**
   * Capacity, > 0: a server of weight 2 gets twice the share of one of weight 1. For `allocate` only the ratios matter.
   * For `hashedRing` the size matters too, unless `vnodesPerServer` is set.
   */
  readonly weight: number;
  /**
   * The server's failure domain: copies of a partition go to different racks where possible. Rack names are local to the data
   * centre. A server without a rack counts as a rack of its own.
   */
  readonly rack?: string;
  readonly dataCentre?: string;
}

/** Owner tables hold 16-bit server indices. */
const maxServers = 65_535;

/** Returns a frozen copy sorted by id, so that the order in which a caller lists the servers does not matter. */
export function orderedServers(servers: readonly Server[]): readonly Server[] {
  if (!Array.isArray(servers)) throw wrongType('servers must be an array', servers, 'NO_SERVERS');
  if (servers.length === 0) throw new RingError('NO_SERVERS', 'a ring must have at least one server, got none');
  if (servers.length > maxServers) {
    throw new RingError('INVALID_SERVER', `a ring must have at most ${maxServers} servers, got ${servers.length}`);
  }
  const ordered = Array.from(servers, checked).sort((a, b) => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0));
  ordered.forEach((server, i) => {
    if (i > 0 && ordered[i - 1]?.id === server.id) {
      throw new RingError('DUPLICATE_SERVER', `server ids must differ, got '${server.id}' twice`);
    }
  });
  return Object.freeze(ordered);
}

function checked(server: Server): Server {
  if (typeof server?.id !== 'string' || server.id === '') {
    throw new RingError('INVALID_SERVER', `the id of a server must be non-empty text, got '${String(server?.id)}'`);
  }
  if (!(Number.isFinite(server.weight) && server.weight > 0)) {
    throw new RingError(
      'INVALID_SERVER',
      `weight of '${server.id}' must be a number > 0, got ${String(server.weight)}`,
    );
  }
  for (const field of ['rack', 'dataCentre'] as const) {
    if (['string', 'number', 'boolean'].includes(typeof (server[field] ?? ''))) continue;
    throw wrongType(`${field} of '${server.id}' must be text`, server[field], 'INVALID_SERVER');
  }
  return Object.freeze({ ...server });
}
