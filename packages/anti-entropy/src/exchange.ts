/**
 * The initiating side of an exchange, which finds where a peer's set differs from the local one (Dynamo §4.7). It walks
 * both trees from the top, descending only where hashes differ. Then it compares the entries of the differing leaves,
 * page by page in key order.
 *
 * It is a synchronous state machine: send each `request` to the peer and pass its response to `receive`. The driver
 * handles `different` entries, usually by sending the newer version to the side that lacks it, and only then passes in
 * the next response. That is the only back-pressure. Writes may continue on both sides. A write in flight may then
 * appear as a difference, and is repaired needlessly.
 */
import { compareKeys, type Entry, type ListEntries, type Listing } from './entry-source.ts';
import { AntiEntropyError } from './errors.ts';
import { type HashTree, keysBelow } from './hash-tree.ts';
import {
  type CompareResponse,
  exchangeLimits,
  type ExchangeRequest,
  type ExchangeResponse,
  type ListRequest,
  type ListResponse,
} from './messages.ts';
import { fanOut } from './tree-nodes.ts';

/** A key whose versions differ. A version is `undefined` if that side lacks the key. */
export interface Difference {
  readonly key: Uint8Array;
  readonly ours: Uint8Array | undefined;
  readonly theirs: Uint8Array | undefined;
}

/**
 * - `equal`: the trees were the same.
 * - `compared`: they were not, and every difference was reported.
 * - `refused`: the peer's response does not fit the request. The part that was not compared yet may differ.
 */
export type ExchangeOutcome = 'equal' | 'compared' | 'refused';

export type ExchangeEffect =
  | { readonly type: 'request'; readonly request: ExchangeRequest }
  | { readonly type: 'different'; readonly differences: readonly Difference[] }
  | { readonly type: 'done'; readonly outcome: ExchangeOutcome };

export interface ExchangeOptions {
  /** Nodes in one request, 16 to 4096; default 512. */
  readonly nodesPerRequest?: number;
  /** Entries in one page, 1 to 1024; default 256. */
  readonly entriesPerPage?: number;
}

const childrenOfRoot = childrenOf([0]);

export class Exchange {
  readonly #tree: HashTree;
  readonly #list: ListEntries | undefined;
  readonly #nodesPerRequest: number;
  readonly #entriesPerPage: number;
  #level = 1;
  /** Nodes of this level that are yet to be compared; when listing, leaves yet to be listed. */
  #left: readonly number[] = childrenOfRoot;
  /** Nodes of this level that differ. */
  #differing: number[] = [];
  /** The request whose response is awaited. */
  #pending: ExchangeRequest | undefined;
  /** The local entries of the requested page. */
  #page: Listing | undefined;
  #done = false;

  /**
   * @param list lists this side's entries. A store that reads asynchronously passes none, and calls {@link withOwnPage}.
   * @throws AntiEntropyError INVALID_OPTION
   */
  constructor(tree: HashTree, list?: ListEntries, options: ExchangeOptions = {}) {
    this.#tree = tree;
    this.#list = list;
    this.#nodesPerRequest = checked('nodesPerRequest', options.nodesPerRequest ?? 512, fanOut, exchangeLimits.nodes);
    this.#entriesPerPage = checked('entriesPerPage', options.entriesPerPage ?? 256, 1, exchangeLimits.entries);
  }

  get done(): boolean {
    return this.#done;
  }

  start(): ExchangeEffect[] {
    return this.#pending === undefined && !this.#done ? [this.#compare()] : [];
  }

  /**
   * An exchange without `list` needs this call before each `list` request is sent.
   * @param page this side's listing for `queryOf(request, tree)`
   * @returns the request to send, which ends where the page ends
   */
  withOwnPage(request: ListRequest, page: Listing): ListRequest {
    const bounded = { ...request, through: page.through };
    this.#page = page;
    this.#pending = bounded;
    return bounded;
  }

  /** The peer's response to the last request. A response that does not fit it ends the exchange. */
  receive(response: ExchangeResponse): ExchangeEffect[] {
    const pending = this.#pending;
    if (this.#done || pending === undefined) return [];
    if (pending.type === 'compare' && response.type === 'compared' && isAnswerTo(pending.nodes, response)) {
      return this.#compared(response);
    }
    if (
      pending.type === 'list' &&
      response.type === 'listed' &&
      this.#isAnswer(pending.after, pending.through, response)
    ) {
      return this.#listed(response);
    }
    return [this.#end('refused')];
  }

  #compare(): ExchangeEffect {
    const nodes = this.#left.slice(0, this.#nodesPerRequest);
    this.#left = this.#left.slice(nodes.length);
    return this.#ask({ type: 'compare', level: this.#level, nodes, hashes: this.#tree.hashesOf(this.#level, nodes) });
  }

  #compared({ differing, levels }: CompareResponse): ExchangeEffect[] {
    // The peer's tree has become shallower, so it compared nothing.
    if (levels < this.#level) return [this.#end('refused')];
    this.#differing.push(...differing);
    if (this.#left.length > 0) return [this.#compare()];
    if (this.#differing.length === 0) return [this.#end(this.#level === 1 ? 'equal' : 'compared')];
    const found = this.#differing;
    this.#differing = [];
    if (this.#level >= Math.min(this.#tree.levels, levels)) {
      this.#left = this.#fewEnough(found);
      return [this.#listPage(undefined)];
    }
    this.#level += 1;
    this.#left = childrenOf(found);
    return [this.#compare()];
  }

  /**
   * If too many leaves differ for one request, their ancestors are listed instead: nearly all entries below them are
   * needed anyway.
   */
  #fewEnough(leaves: readonly number[]): readonly number[] {
    let nodes = leaves;
    while (nodes.length > exchangeLimits.nodes) {
      this.#level -= 1;
      nodes = [...new Set(nodes.map((node) => Math.floor(node / fanOut)))];
    }
    return nodes;
  }

  /** Requests the next page of the remaining leaves, up to the end of the local page. */
  #listPage(after: Uint8Array | undefined): ExchangeEffect {
    const [level, nodes, limit] = [this.#level, this.#left, this.#entriesPerPage];
    this.#page = this.#list?.({ includes: keysBelow(level, nodes), after, through: undefined, limit });
    return this.#ask({ type: 'list', level, nodes, after, through: this.#page?.through, limit });
  }

  /** Compares the two pages up to the end of the shorter one. */
  #listed(theirs: ListResponse): ExchangeEffect[] {
    if (this.#page === undefined) throw new TypeError('an exchange without a list needs withOwnPage for each page');
    const through = theirs.through ?? this.#page.through;
    const ours = this.#page.entries.filter(({ key }) => through === undefined || compareKeys(key, through) <= 0);
    const differences = differencesOf(ours, theirs.entries);
    const reported: ExchangeEffect[] = differences.length === 0 ? [] : [{ type: 'different', differences }];
    return [...reported, through === undefined ? this.#end('compared') : this.#listPage(through)];
  }

  /**
   * True if the keys were requested, ascend, and are within the bounds. A page that is cut short must also make
   * progress.
   */
  #isAnswer(after: Uint8Array | undefined, through: Uint8Array | undefined, response: ListResponse): boolean {
    const end = response.through ?? through;
    if (response.entries.length > this.#entriesPerPage) return false;
    if (response.through !== undefined) {
      if (after !== undefined && compareKeys(response.through, after) <= 0) return false;
      if (through !== undefined && compareKeys(response.through, through) > 0) return false;
    }
    const includes = keysBelow(this.#level, this.#left);
    let last = after;
    for (const { key } of response.entries) {
      if (last !== undefined && compareKeys(key, last) <= 0) return false;
      if (end !== undefined && compareKeys(key, end) > 0) return false;
      if (!includes(key)) return false;
      last = key;
    }
    return true;
  }

  #ask(request: ExchangeRequest): ExchangeEffect {
    this.#pending = request;
    return { type: 'request', request };
  }

  #end(outcome: ExchangeOutcome): ExchangeEffect {
    this.#done = true;
    return { type: 'done', outcome };
  }
}

/** The nodes of the level below, ascending. */
function childrenOf(nodes: readonly number[]): number[] {
  return nodes.flatMap((node) => Array.from({ length: fanOut }, (_, child) => node * fanOut + child));
}

/** True if the differing nodes ascend and were among the requested ones. */
function isAnswerTo(nodes: readonly number[], { differing, levels }: CompareResponse): boolean {
  const known = new Set(nodes);
  const ascending = differing.every((node, i) => known.has(node) && (i === 0 || node > (differing[i - 1] as number)));
  return ascending && Number.isInteger(levels) && levels >= 1;
}

/** Both lists must be in key order. */
function differencesOf(ours: readonly Entry[], theirs: readonly Entry[]): Difference[] {
  const differences: Difference[] = [];
  for (let i = 0, j = 0; i < ours.length || j < theirs.length;) {
    const [our, their] = [ours[i], theirs[j]];
    const order = our === undefined ? 1 : their === undefined ? -1 : compareKeys(our.key, their.key);
    if (order <= 0) i += 1;
    if (order >= 0) j += 1;
    const difference = {
      key: (order <= 0 ? our?.key : their?.key) as Uint8Array,
      ours: order <= 0 ? our?.version : undefined,
      theirs: order >= 0 ? their?.version : undefined,
    };
    if (!sameBytes(difference.ours, difference.theirs)) differences.push(difference);
  }
  return differences;
}

function sameBytes(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a !== undefined && b !== undefined && compareKeys(a, b) === 0;
}

function checked(name: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new AntiEntropyError('INVALID_OPTION', `${name} must be an integer from ${min} to ${max}, got ${value}`);
}
