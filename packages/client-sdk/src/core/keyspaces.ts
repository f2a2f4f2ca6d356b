/** The keyspaces of a cluster: what there are, and their lives. */
import type { Copies } from '@kv/hash-ring';
import type { KeyspaceChange, KeyspaceSettings } from '@kv/wire';
import type { KeyspaceInfo } from './client.ts';
import type { Cluster } from './cluster.ts';
import { KvError } from './errors.ts';
import { checkChange } from './keyspace-change.ts';
import { checkOptions } from './option-names.ts';
import type { CallOptions } from './options.ts';

export interface NewKeyspace extends KeyspaceSettings {
  /** N: distinct servers that hold each key, or so many in each data centre: `{ berlin: 3, paris: 2 }`. Default: 3, or as many as there are members. */
  readonly replicas?: Copies | undefined;
}

/** Mode and conflict rule stay as they are; a `ttlMs` of 0 is for ever. */
export interface ChangedKeyspace extends Omit<KeyspaceSettings, 'mode' | 'conflict'> {
  /**
   * N, or a number for each data centre: copies are made or given up while the keyspace is used, which goes on after the call. A lower
   * number shows once that is over. Default: as it is.
   */
  readonly replicas?: Copies | undefined;
}

export interface ListedKeyspace extends KeyspaceInfo {
  /** The copies in each data centre, if the keyspace counts them so. Nodes before release 0.3.0 do not tell them. */
  readonly dataCentres?: Readonly<Record<string, number>>;
}

export interface EnsuredKeyspace extends ListedKeyspace {
  /** The given settings in which the existing keyspace differs. Empty if it has them all, or if the call has made it. */
  readonly differences: readonly (keyof NewKeyspace)[];
}

/** What became of a change that is made. */
export interface KeyspaceChangeSpread {
  /**
   * Names of the members that were not believed down and did not say within the call's time that they go by the change. They
   * hear of it from the others as soon as they can; until then they may serve what was before. Empty: every member goes by it
   * that is not believed down.
   */
  readonly behind: readonly string[];
}

/** The call ends when the keyspaces are agreed on; that takes one round more than a write. */
type ChangeOptions = Omit<CallOptions, 'level'>;

export class Keyspaces {
  readonly #cluster: Pick<Cluster, 'topology' | 'changeKeyspace' | 'refresh' | 'warn'>;

  constructor(cluster: Pick<Cluster, 'topology' | 'changeKeyspace' | 'refresh' | 'warn'>) {
    this.#cluster = cluster;
  }

  /** The keyspaces with all their settings, as a node has them now. @throws KvError UNREACHABLE */
  async list(options: Pick<CallOptions, 'timeoutMs' | 'signal'> = {}): Promise<readonly ListedKeyspace[]> {
    const { elastic } = await this.#cluster.refresh(options);
    const { topology } = this.#cluster;
    return topology.info.keyspaces.map((keyspace) => {
      const spread = elastic?.spread.filter(({ keyspaceId }) => keyspaceId === topology.idOf(keyspace.name)) ?? [];
      const dataCentres = Object.fromEntries(spread.map(({ dataCentre, copies }) => [dataCentre, copies]));
      return spread.length === 0 ? keyspace : { ...keyspace, dataCentres };
    });
  }

  /**
   * Makes a keyspace, which every node that is not believed down then knows, but for those in `behind`.
   * @throws KvError KEYSPACE_EXISTS, INVALID_KEYSPACE, TOO_MANY_KEYSPACES, TOO_FEW_VOTERS; WRITE_UNKNOWN when it may have
   *   been made nevertheless
   */
  create(
    name: string,
    settings: NewKeyspace = {},
    options: ChangeOptions = {},
  ): Promise<KeyspaceInfo & KeyspaceChangeSpread> {
    return this.#change(creationOf(name, settings), options);
  }

  /**
   * Makes a keyspace if there is none of this name, with these settings. One that is there stays as it is: `differences` names the given
   * settings that it does not have, and the process gets a warning.
   * @throws KvError as {@link create}; KEYSPACE_EXISTS only if the one that is there has another mode or conflict rule
   */
  async ensure(name: string, settings: NewKeyspace = {}, options: ChangeOptions = {}): Promise<EnsuredKeyspace> {
    checkOptions(options);
    checkChange(creationOf(name, settings));
    const find = async (): Promise<ListedKeyspace | undefined> =>
      (await this.list(options)).find((keyspace) => keyspace.name === name);
    let found = await find();
    try {
      if (found === undefined) return { ...(await this.create(name, settings, options)), differences: [] };
    } catch (error) {
      if (error instanceof KvError && error.code === 'KEYSPACE_EXISTS') found = await find();
      if (found === undefined) throw error;
    }
    const differences = differencesOf(found, { ...settings, ...fixedIn(settings) });
    const told = differences.map((setting) => `${setting} ${JSON.stringify(settingOf(found, setting))}`).join(', ');
    const message = `keyspace ${name} exists with other settings: it has ${told}`;
    if (differences.includes('mode') || differences.includes('conflict')) {
      throw new KvError('KEYSPACE_EXISTS', `${message}; mode and conflict cannot be changed`, { outcome: 'rejected' });
    }
    if (differences.length > 0) this.#cluster.warn('KV_KEYSPACE_DIFFERS', `${message}; keyspaces.alter changes them`);
    return { ...found, differences };
  }

  /**
   * @throws KvError UNKNOWN_KEYSPACE, INVALID_KEYSPACE, and as {@link create}; KEYSPACE_RESIZING, MEMBER_DOWN, MEMBERS_TOO_OLD where the number
   *   of replicas cannot change now
   */
  alter(
    name: string,
    { replicas, ...settings }: ChangedKeyspace,
    options: ChangeOptions = {},
  ): Promise<KeyspaceInfo & KeyspaceChangeSpread> {
    return this.#change({ kind: 'alter', name, ...copiesIn(replicas), settings }, options);
  }

  /**
   * Gives a keyspace another name, at every node in the same moment. Nodes of release 0.1.0 cannot do it.
   * @param replace whether a keyspace that has this name is dropped for it, with all that is in it. Default false.
   * @throws KvError UNKNOWN_KEYSPACE, KEYSPACE_EXISTS, INVALID_KEYSPACE, and as {@link create}
   */
  rename(
    name: string,
    to: string,
    { replace: replaces = false, ...options }: ChangeOptions & { readonly replace?: boolean } = {},
  ): Promise<KeyspaceInfo & KeyspaceChangeSpread> {
    return this.#change({ kind: 'rename', name, to, replaces }, options);
  }

  /**
   * Drops a keyspace and erases all that is in it. What a node in `behind` acknowledges after that is erased with it.
   * @param confirm the name once more
   * @throws KvError CONFIRMATION_NEEDED, UNKNOWN_KEYSPACE, and as {@link create}
   */
  drop(name: string, options: ChangeOptions & { readonly confirm: string }): Promise<KeyspaceChangeSpread>;
  async drop(
    name: string,
    { confirm, ...options }: ChangeOptions & { readonly confirm?: string } = {},
  ): Promise<KeyspaceChangeSpread> {
    if (confirm !== name) {
      throw new KvError(
        'CONFIRMATION_NEEDED',
        `this erases all data in ${name}: confirm it with { confirm: '${name}' }`,
      );
    }
    const { behind } = await this.#cluster.changeKeyspace({ kind: 'drop', name }, options);
    return { behind };
  }

  async #change(change: KeyspaceChange, options: ChangeOptions): Promise<KeyspaceInfo & KeyspaceChangeSpread> {
    const { keyspaces, behind } = await this.#cluster.changeKeyspace(change, options);
    const named = change.kind === 'rename' ? change.to : change.name;
    const keyspace = keyspaces.find(({ name }) => name === named);
    if (keyspace === undefined) throw new KvError('UNKNOWN_KEYSPACE', `keyspace ${named} was dropped meanwhile`);
    return { ...keyspace, behind };
  }
}

/** The settings that never change count also if the caller names none. */
function fixedIn({ mode = 'eventual', conflict = 'last-write-wins' }: NewKeyspace): NewKeyspace {
  return { mode, conflict };
}

function differencesOf(found: ListedKeyspace, wanted: NewKeyspace): (keyof NewKeyspace)[] {
  const comparable = (value: unknown): unknown =>
    typeof value === 'object' && value !== null ? Object.entries(value).sort().join() : value;
  return (Object.keys(wanted) as (keyof NewKeyspace)[]).filter(
    (setting) => wanted[setting] !== undefined && comparable(wanted[setting]) !== comparable(settingOf(found, setting)),
  );
}

function settingOf(keyspace: ListedKeyspace, setting: keyof NewKeyspace): unknown {
  return (setting === 'replicas' ? keyspace.dataCentres : undefined) ?? keyspace[setting];
}

function creationOf(name: string, { replicas, ...settings }: NewKeyspace): KeyspaceChange {
  return { kind: 'create', name, ...copiesIn(replicas), settings };
}

function copiesIn(replicas: Copies | undefined): Pick<KeyspaceChange & { kind: 'create' }, 'replicas' | 'spread'> {
  if (typeof replicas !== 'object' || replicas === null) return replicas === undefined ? {} : { replicas };
  return { spread: Object.entries(replicas).map(([dataCentre, copies]) => ({ dataCentre, copies })) };
}
