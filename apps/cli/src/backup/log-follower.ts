/** Copies what the members write after a backup, so that it can be restored as of a later moment too. */
import { isDeepStrictEqual } from 'node:util';
import type { KeptSegments, LogSegment } from '@kv/node/formats';
import { askMember } from '../admin/ask.ts';
import type { Endpoint } from '../admin/endpoint.ts';
import { CommandError } from '../terminal/command-error.ts';
import { discardCopies, reportStored } from './ask-members.ts';
import { listDocuments } from './backup-document.ts';
import type { Encryption } from './encryption.ts';
import { fetchFile } from './fetch-file.ts';
import { extendChain, folderOfLog, type LogIndex, withMark, writeIndex } from './log-index.ts';
import { type Member, type Members, readMembers, tooFewIn } from './members.ts';
import type { Target } from './target.ts';

/** The last segment that was copied from a member, and the checksum of all up to it. */
interface LogEnd extends LogSegment {
  readonly chain: string;
}

export class LogFollower {
  readonly name: string;
  /** The path of requests for the backup. */
  readonly path: string;
  readonly members: readonly Member[];
  readonly centre: Members['centre'];
  readonly #target: Target;
  readonly #encryption: Encryption | undefined;
  /** By member id. */
  readonly #ends = new Map<string, LogEnd>();
  /** The members that were up at the last copy. */
  #present: readonly Member[];
  #index: Required<Omit<LogIndex, 'until'>> = { found: [], marks: [] };

  constructor(
    target: Target,
    name: string,
    copies: { readonly path: string } & Pick<Members, 'present' | 'centre'>,
    encryption?: Encryption,
  ) {
    this.name = name;
    this.path = copies.path;
    this.members = copies.present;
    this.#present = copies.present;
    this.centre = copies.centre;
    this.#target = target;
    this.#encryption = encryption;
  }

  /**
   * Fetches what was written since the last call, once the backup has its description.
   * @returns the latest moment that can be restored
   * @throws CommandError UNKNOWN_BACKUP: it cannot be followed any longer
   */
  async fetch(endpoint: Endpoint): Promise<Date> {
    if (!(await listDocuments(this.#target)).includes(this.name)) {
      throw new CommandError(`backup ${this.name} is not in ${this.#target.name} any more`, 'UNKNOWN_BACKUP');
    }
    const { until, present } = await this.fetchEarly(endpoint);
    if (!this.centre?.uncovered.length) await reportStored(endpoint, present, this.path, until);
    return until;
  }

  /** As {@link fetch}, while the files of the backup are still being copied. */
  async fetchEarly(endpoint: Endpoint): Promise<{ readonly until: Date; readonly present: readonly Member[] }> {
    const members = await readMembers(endpoint, this.centre?.name);
    const { present, keyspaces } = members;
    const joined = present.find(({ id }) => !this.members.some((member) => member.id === id));
    if (joined !== undefined) {
      throw new CommandError(`backup ${this.name} was made without ${joined.name}`, 'UNKNOWN_BACKUP');
    }
    this.#checkCoverage(members);
    this.#present = present;
    const copies = present.map((member) => this.#copyFrom(endpoint, member));
    // The next call must not overlap with a copy that still runs.
    await Promise.allSettled(copies);
    const until = new Date(Math.min(...(await Promise.all(copies))));
    const at = until.toISOString();
    const ends = [...this.#ends].map(([id, { name, chain }]) => [id, { segment: name, chain }] as const);
    const mark = { until: at, absent: this.members.length - present.length, ends: Object.fromEntries(ends) };
    const { found, marks = [] } = this.#index;
    const isChanged = !isDeepStrictEqual(found.at(-1)?.keyspaces, keyspaces);
    this.#index = { found: isChanged ? [...found, { at, keyspaces }] : found, marks: withMark(marks, mark) };
    await writeIndex(this.#target, this.name, { until: at, ...this.#index });
    return { until, present };
  }

  /** Makes the members stop keeping their log. */
  end(endpoint: Endpoint): Promise<void> {
    return discardCopies(endpoint, this.#present, `${this.path}/log`);
  }

  /** The description of a backup names the uncovered keyspaces for its whole log. @throws CommandError if they have changed */
  #checkCoverage({ centre, present, absent }: Members): void {
    const before = this.centre?.uncovered;
    if (centre === undefined || isDeepStrictEqual(centre.uncovered, before)) return;
    const more = centre.uncovered.filter((name) => !before?.includes(name));
    const countThere = (some: readonly Member[]): number =>
      some.filter((each) => each.dataCentre === centre.name).length;
    // A witness that is down must not stop the log of the other keyspaces.
    if (more.length > 0 && countThere(present) < countThere(this.members)) throw tooFewIn(centre.name, absent, more);
    throw new CommandError(`${centre.name} covers other keyspaces than in backup ${this.name}`, 'UNKNOWN_BACKUP');
  }

  /** @returns milliseconds since 1970: the target has every write that the member acknowledged before */
  async #copyFrom(endpoint: Endpoint, member: Member): Promise<number> {
    const ask = (method: string, segment = ''): Promise<unknown> =>
      askMember(endpoint, member.address, { method, path: `${this.path}/log${segment}` });
    const { nowMs, segments } = (await ask('GET')) as KeptSegments;
    // A member offers segments again if it has restarted, or has missed the request to drop them.
    const last = this.#ends.get(member.id);
    const repeated = segments.filter(({ name }) => last !== undefined && name <= last.name).at(-1);
    if (repeated !== undefined && (repeated.name !== last?.name || repeated.bytes !== last.bytes)) {
      throw new CommandError(`the log of ${member.name} was set back since backup ${this.name}`, 'UNKNOWN_BACKUP');
    }
    for (const segment of segments) {
      if (last === undefined || segment.name > last.name) await this.#copySegment(endpoint, member, segment);
      await ask('DELETE', `/${segment.name}`);
    }
    return nowMs;
  }

  async #copySegment(endpoint: Endpoint, member: Member, segment: LogSegment): Promise<void> {
    const asked = { member, path: `${this.path}/log/${segment.name}`, ...segment, encryption: this.#encryption };
    const { path, sha256 } = await fetchFile(endpoint, asked, this.#target);
    await this.#target.keep(path, `${folderOfLog(this.name, member.id)}/${segment.name}`);
    this.#ends.set(member.id, { ...segment, chain: extendChain(this.#ends.get(member.id)?.chain ?? '', sha256) });
  }
}
