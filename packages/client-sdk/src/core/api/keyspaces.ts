/** Lists, creates, alters, renames and drops the keyspaces of a cluster. */
import type { Copies } from '@kv/hash-ring';
import type { KeyspaceChange, KeyspaceSettings } from '@kv/wire';
import { keyspaceSettings, mapSettings, separateSettingsOf } from '@kv/wire/internal';
import { checkChange } from '../operations/keyspace-change.ts';
import type { KeyspaceInfo } from '../routing/topology-view.ts';
import { KvError } from '../values/errors.ts';
import { inMilliseconds, refuseDate, type WithDurations } from '../values/expiry.ts';
import { checkKeyspaceName, optionNames, refuseBuiltIn, wrongType } from '../values/option-names.ts';
import type { CallOptions } from '../values/options.ts';
import { asStep } from './call-steps.ts';
import type { Cluster } from './cluster.ts';

export interface NewKeyspace extends KeyspaceSettings {
  /**
   * N: the number of distinct servers that hold each key, or a number for each data centre: `{ berlin: 3, paris: 2 }`.
   * Default: 3, or the number of members if that is lower.
   */
  readonly replicas?: Copies | undefined;
}

/** The settings that `alter` can change. A `ttlMs` of 0 means no expiry, and a `changesKeptMs` of 0 keeps no changes. */
export interface ChangedKeyspace extends Omit<KeyspaceSettings, 'mode' | 'conflict'> {
  /**
   * N, or a number for each data centre. The cluster adds or drops copies in the background, after the call returns. The keyspace reports a
   * lower number only once the copies are dropped. Default: unchanged.
   */
  readonly replicas?: Copies | undefined;
}

/** A setting that {@link KeyspaceInfo} lacks, such as `changesKeptMs`, is absent if it has its default. */
export interface ListedKeyspace extends KeyspaceInfo, Omit<KeyspaceSettings, keyof KeyspaceInfo> {
  /** The number of replicas in each data centre. Absent unless the keyspace sets its replicas per data centre. */
  readonly dataCentres?: Readonly<Record<string, number>>;
}

export interface EnsuredKeyspace extends ListedKeyspace {
  /** The given settings in which the existing keyspace differs. Empty if all settings match, or if the call created the keyspace. */
  readonly differences: readonly (keyof NewKeyspace)[];
}

/** Reports which members have not yet confirmed a committed keyspace change. */
export interface KeyspaceChangeSpread {
  /**
   * The names of members that are believed up, but did not confirm the change before the call ended. They learn it from
   * the others, and may use the old settings until then. If it is empty, every member that is believed up uses the
   * change.
   */
  readonly behind: readonly string[];
}

/** The options of calls that change keyspaces. These calls wait for the voters to agree, which takes one round trip more than a write. */
type ChangeOptions = Omit<CallOptions, 'level'>;

/** An option for `kv restore`, which must take each time to live that a backup has. */
export const storedSettings: symbol = Symbol.for('kv.storedSettings');

type ClusterParts = Pick<Cluster, 'calls' | 'topology' | 'changeKeyspace' | 'refresh' | 'warn'>;

export class Keyspaces {
  readonly #cluster: ClusterParts;

  constructor(cluster: ClusterParts) {
    this.#cluster = cluster;
  }

  /** Fetches the keyspaces with all their settings from a node. @throws KvError UNREACHABLE */
  async list(options: Pick<CallOptions, 'timeoutMs' | 'signal'> = {}): Promise<readonly ListedKeyspace[]> {
    const state = await this.#cluster.calls.asOneCall(() => this.#cluster.refresh(options), options);
    const { topology } = this.#cluster;
    return topology.info.keyspaces.map((keyspace) => {
      const id = topology.idOf(keyspace.name) ?? 0;
      const spread = state.elastic?.spread.filter(({ keyspaceId }) => keyspaceId === id) ?? [];
      const dataCentres = Object.fromEntries(spread.map(({ dataCentre, copies }) => [dataCentre, copies]));
      return { ...keyspace, ...(spread.length > 0 && { dataCentres }), ...separateSettingsOf(state, id) };
    });
  }

  /**
   * Creates a keyspace. Afterwards every node that is believed up knows it, except those in `behind`.
   * @throws KvError KEYSPACE_EXISTS, INVALID_KEYSPACE, TOO_MANY_KEYSPACES, TOO_FEW_VOTERS; WRITE_UNKNOWN if it may have
   *   been created
   */
  async create(
    name: string,
    settings: WithDurations<NewKeyspace> = {},
    options: ChangeOptions = {},
  ): Promise<KeyspaceInfo & KeyspaceChangeSpread> {
    return await this.#change(creationOf(name, inMilliseconds(settings)), options);
  }

  /**
   * Creates a keyspace unless one has this name. An existing one stays as it is: `differences` names the given settings
   * that it lacks, and the process gets a warning.
   * @throws KvError as {@link create}; KEYSPACE_EXISTS only if the existing one lacks a guarantee of the given settings: it
   *   has another mode or conflict rule, differs in whether values expire, drops values sooner than `ttlMs` says, or is sloppy
   *   despite `sloppy: false`
   */
  async ensure(
    name: string,
    given: WithDurations<NewKeyspace> = {},
    options: ChangeOptions = {},
  ): Promise<EnsuredKeyspace> {
    const settings = inMilliseconds(given);
    const ofSteps = asStep(options, optionNames.call);
    checkChange(creationOf(name, settings));
    checkTtl(settings, options);
    return await this.#cluster.calls.asOneCall(() => this.#ensure(name, settings, ofSteps));
  }

  async #ensure(name: string, settings: NewKeyspace, options: ChangeOptions): Promise<EnsuredKeyspace> {
    const find = async (): Promise<ListedKeyspace | undefined> =>
      (await this.list(options)).find((keyspace) => keyspace.name === name);
    let found = await find();
    try {
      // The reply to a creation lacks the separate settings.
      const kept = mapSettings<object>(({ name: setting, read, default: usual }) =>
        read && settings[setting] !== usual ? settings[setting] : undefined,
      );
      if (found === undefined) return { ...(await this.create(name, settings, options)), ...kept, differences: [] };
    } catch (error) {
      if (error instanceof KvError && error.code === 'KEYSPACE_EXISTS') found = await find();
      if (found === undefined) throw error;
    }
    const differences = differencesOf(found, settings);
    const described = differences
      .map((setting) => `${setting} ${JSON.stringify(settingOf(found, setting))}`)
      .join(', ');
    const message = `keyspace ${name} exists with other settings: it has ${described}`;
    if (keyspaceSettings.some((setting) => setting.isFixed && differences.includes(setting.name))) {
      throw new KvError('KEYSPACE_EXISTS', `${message}; mode and conflict cannot be changed`, { outcome: 'rejected' });
    }
    // A shorter time only warns, so that an older version of a program can still start after `alter` has raised the time.
    const asksForLess = !!settings.ttlMs && settings.ttlMs < found.ttlMs;
    const differsInExpiry = differences.includes('ttlMs') && !asksForLess;
    if (differsInExpiry || (settings.sloppy === false && found.sloppy)) {
      const advice = 'change them with keyspaces.alter, or leave them out';
      throw new KvError('KEYSPACE_EXISTS', `${message}; ${advice}`, { outcome: 'rejected' });
    }
    if (differences.length > 0) this.#cluster.warn('KV_KEYSPACE_DIFFERS', `${message}; keyspaces.alter changes them`);
    return { ...found, differences };
  }

  /**
   * @throws KvError UNKNOWN_KEYSPACE, INVALID_KEYSPACE, and as {@link create}; KEYSPACE_RESIZING, MEMBER_DOWN, MEMBERS_TOO_OLD, NO_ROOM
   *   where the number of replicas cannot change now
   */
  async alter(
    name: string,
    settings: WithDurations<ChangedKeyspace>,
    options: ChangeOptions = {},
  ): Promise<KeyspaceInfo & KeyspaceChangeSpread> {
    return await this.#change({ kind: 'alter', name, ...fieldsOf(inMilliseconds(settings)) }, options);
  }

  /**
   * Renames a keyspace atomically.
   * @param replace true drops a keyspace that already has the new name, with all its data. Default false.
   * @throws KvError UNKNOWN_KEYSPACE, KEYSPACE_EXISTS, INVALID_KEYSPACE, and as {@link create}
   */
  async rename(
    name: string,
    to: string,
    given?: ChangeOptions & { readonly replace?: boolean | undefined },
  ): Promise<KeyspaceInfo & KeyspaceChangeSpread> {
    refuseBuiltIn(given);
    const { replace: replaces = false, ...options } = given ?? {};
    // A truthy value such as 'false' must not drop a keyspace.
    if (replaces && !['true', '1'].includes(String(replaces))) throw wrongType('replace must be a boolean', replaces);
    return await this.#change({ kind: 'rename', name, to, replaces }, options);
  }

  /**
   * Drops a keyspace and erases its data, including writes that a node in `behind` still acknowledges.
   * @param confirm the name once more
   * @throws KvError CONFIRMATION_NEEDED, UNKNOWN_KEYSPACE, and as {@link create}
   */
  drop(name: string, options: ChangeOptions & { readonly confirm: string }): Promise<KeyspaceChangeSpread>;
  async drop(name: string, given?: ChangeOptions & { readonly confirm?: string }): Promise<KeyspaceChangeSpread> {
    checkKeyspaceName(name);
    const { confirm, ...options } = given ?? {};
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
    if ('settings' in change) checkTtl(change.settings, options);
    const { keyspaces, behind } = await this.#cluster.changeKeyspace(change, options);
    const named = change.kind === 'rename' ? change.to : change.name;
    const keyspace = keyspaces.find(({ name }) => name === named);
    if (keyspace === undefined) throw new KvError('UNKNOWN_KEYSPACE', `keyspace ${named} was dropped meanwhile`);
    return { ...keyspace, behind };
  }
}

/** @throws KvError INVALID_TTL */
function checkTtl({ ttlMs }: KeyspaceSettings, options: ChangeOptions): void {
  if (typeof ttlMs !== 'number' || storedSettings in Object(options)) return;
  refuseDate(ttlMs, 'each value of the keyspace lives this long after its write');
}

function differencesOf(found: ListedKeyspace, wanted: NewKeyspace): (keyof NewKeyspace)[] {
  const comparable = (value: unknown): unknown =>
    typeof value === 'object' && value !== null ? Object.entries(value).sort().join() : value;
  return (Object.keys(wanted) as (keyof NewKeyspace)[]).filter(
    (setting) => wanted[setting] !== undefined && comparable(wanted[setting]) !== comparable(settingOf(found, setting)),
  );
}

function settingOf(keyspace: ListedKeyspace, setting: keyof NewKeyspace): unknown {
  if (setting === 'replicas') return keyspace.dataCentres ?? keyspace.replicas;
  return keyspace[setting] ?? keyspaceSettings.find(({ name }) => name === setting)?.default;
}

function creationOf(name: string, settings: NewKeyspace): KeyspaceChange {
  return { kind: 'create', name, ...fieldsOf(settings) };
}

function fieldsOf(given: NewKeyspace): Pick<KeyspaceChange & { kind: 'create' }, 'replicas' | 'spread' | 'settings'> {
  if (given === undefined || given === null) throw wrongType('settings must be an object', given, 'INVALID_KEYSPACE');
  refuseBuiltIn(given);
  const { replicas, ...settings } = given;
  if (replicas === undefined) return { settings };
  if (typeof replicas !== 'object' || replicas === null) return { replicas: checkedReplicas(replicas), settings };
  const spread = Object.entries(replicas).map(([dataCentre, count]) => ({
    dataCentre,
    copies: checkedReplicas(count),
  }));
  return { spread, settings };
}

function checkedReplicas(count: number): number {
  if (typeof count === 'number') return count;
  throw wrongType('replicas must be a number', count, 'INVALID_KEYSPACE');
}
