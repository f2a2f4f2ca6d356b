/** The responding side of an exchange: a function of the request, the tree and the current entries. */
import type { ListEntries, Query } from './entry-source.ts';
import { AntiEntropyError } from './errors.ts';
import { hashBytes, type HashTree, keysBelow } from './hash-tree.ts';
import {
  type CompareRequest,
  type CompareResponse,
  exchangeLimits,
  type ExchangeRequest,
  type ExchangeResponse,
  type ListRequest,
} from './messages.ts';
import { nodesOf } from './tree-nodes.ts';

/**
 * A request for a level that the tree lacks gets `levels` and no differences, which ends the exchange as `refused`.
 * @throws AntiEntropyError INVALID_REQUEST for a request that no correct peer sends
 */
export function respond(request: ExchangeRequest, tree: HashTree, list: ListEntries): ExchangeResponse {
  return request.type === 'compare' ? compareWith(request, tree) : { type: 'listed', ...list(queryOf(request, tree)) };
}

/** Like {@link respond}, for a request that needs no entries. */
export function compareWith(request: CompareRequest, tree: HashTree): CompareResponse {
  checkNodes(request, tree.levels);
  const { level, nodes, hashes } = request;
  const expected = nodes.length * hashBytes;
  if (hashes.length !== expected) throw invalid(`hashes must have ${expected} bytes, got ${hashes.length}`);
  const differing = level > tree.levels ? [] : tree.differing(level, nodes, hashes);
  return { type: 'compared', levels: tree.levels, differing };
}

/**
 * The entries that a request asks for. A store that reads asynchronously answers a `list` request with its listing for this query.
 * @throws AntiEntropyError INVALID_REQUEST
 */
export function queryOf(request: ListRequest, tree: HashTree): Query {
  checkNodes(request, tree.levels);
  const { level, nodes, after, through, limit } = request;
  if (!(Number.isInteger(limit) && limit >= 1 && limit <= exchangeLimits.entries)) {
    throw invalid(`limit must be 1 to ${exchangeLimits.entries} entries, got ${limit}`);
  }
  return { includes: keysBelow(level, nodes), after, through, limit };
}

function checkNodes({ level, nodes, type }: ExchangeRequest, levels: number): void {
  const max = type === 'compare' ? Number.POSITIVE_INFINITY : levels;
  if (!(Number.isInteger(level) && level >= 1 && level <= Math.min(max, 5))) {
    throw invalid(`level must be 1 to ${Math.min(max, 5)}, got ${level}`);
  }
  if (nodes.length < 1 || nodes.length > exchangeLimits.nodes) {
    throw invalid(`a request must name 1 to ${exchangeLimits.nodes} tree nodes, got ${nodes.length}`);
  }
  let last = -1;
  for (const node of nodes) {
    if (!(Number.isInteger(node) && node > last && node < nodesOf(level))) {
      throw invalid(`tree nodes must be ascending and below ${nodesOf(level)}, got ${node} after ${last}`);
    }
    last = node;
  }
}

function invalid(message: string): AntiEntropyError {
  return new AntiEntropyError('INVALID_REQUEST', message);
}
