/**
 * The configuration of a node. One schema reads flags, environment and file, and generates `--help` and the table of
 * options. Flags override `KV_*` variables, which override the file. All faults are reported together.
 */
import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { defaultOptions } from '@kv/cluster-node';
import { findUrlAsPath } from '@kv/member-host/internal';
import { parse as parseYaml } from 'yaml';
import { z } from 'zod';
import { addressForm, addressRangeForm, isAddress, isAddressRange } from '../base/address-forms.ts';
import { lacksUnit, parseDuration } from '../base/duration.ts';
import { decodeSavedText } from '../base/saved-text.ts';
import { autoscalingOptions } from './autoscaling-options.ts';
import { describeKindFault, withValue } from './faults.ts';
import { type FlagOption, readFlags, type Warn } from './flags.ts';
import { defaultMemoryBudget, memoryOptions } from './memory-budget.ts';
import { redisOptions } from './redis-options.ts';
import { readTopologyFile } from './topology-file.ts';
import { weightSchema } from './weight.ts';

const mebibyte = 1024 * 1024;
const weightForm = { error: 'must be a number from 0.01 to 1000, or disk' };
const yes = z.union([z.boolean(), z.stringbool()], { error: 'must be true or false' });
const text = z.string({ error: 'is required' }).min(1, { error: 'must not be empty', abort: true });
const list = z
  .union([z.array(z.string()), z.string().transform((all) => all.split(','))], { error: 'must be a list of strings' })
  .transform((items) => items.map((item) => item.trim()).filter((item) => item !== ''));
const ranges = z.array(z.string().refine(isAddressRange, { error: addressRangeForm }));

const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const;
const originForm = 'must be * or an origin such as https://example.com';

function isOrigin(text: string): boolean {
  return text === '*' || (URL.canParse(text) && new URL(text).origin === text);
}

/**
 * Parses `--heal-after`. A bare number means milliseconds, but the user may mean seconds, and healing would then remove servers during a
 * reboot. An error would keep the node from starting, so a bare number below 15 minutes turns healing off instead.
 */
function readHealAfter(given: string): number | { readonly whyOff: string } {
  const ms = parseDuration(given);
  if (!lacksUnit(given) || !(ms < 900_000)) return ms;
  return { whyOff: `--heal-after must have a unit, got ${given}: write a time such as 30m, and restart the node` };
}

function checkTopologyFile(path: string, context: z.core.$RefinementCtx<string>): void {
  const file = readTopologyFile(path);
  if (file.type === 'topology') return;
  for (const fault of file.faults) context.addIssue({ code: 'custom', message: `is not usable: ${fault}` });
}

/** Returns the names of the members if `node` is not one of them, and otherwise an empty list. */
function otherMembers({ topology, node }: { topology?: unknown; node?: unknown }): readonly string[] {
  if (typeof topology !== 'string' || typeof node !== 'string' || node === '') return [];
  const file = readTopologyFile(topology);
  const names = file.type === 'topology' ? file.topology.members.map(({ name }) => name) : [];
  return names.includes(node) ? [] : names;
}

/** All options, in the order of `--help`. The keys are those of a configuration file. */
const options = z.strictObject({
  topology: text
    .superRefine(checkTopologyFile)
    .optional()
    .meta({ value: 'FILE', description: 'JSON file that names the cluster, its nodes and keyspaces' }),
  join: text
    .refine((all) => all.split(',').every(isAddress), { error: addressForm })
    .optional()
    .meta({
      value: 'HOST:PORT,…',
      description: 'join the cluster of these nodes, in place of a topology; give the same option at later starts',
    }),
  address: text.refine(isAddress, { error: addressForm }).optional().meta({
    value: 'HOST:PORT',
    description: 'where the other nodes reach this node; it may change from start to start',
  }),
  rack: text
    .optional()
    .meta({ value: 'NAME', description: 'rack of a node that joins: replicas of a key are in different racks' }),
  dataCentre: text.optional().meta({ value: 'NAME', description: 'data centre of a node that joins' }),
  weight: z
    .union(
      [z.literal('disk'), z.coerce.number().refine((weight) => weightSchema.safeParse(weight).success, weightForm)],
      weightForm,
    )
    .optional()
    .meta({
      value: 'N|disk',
      description: 'how much of the data this node gets, compared with others; disk: by the size of its disk',
    }),
  replace: text.optional().meta({
    value: 'NAME',
    description: 'with --join: replace this permanently lost node, and take its name',
  }),
  acceptDataLoss: yes.optional().meta({
    description: 'with --replace: proceed even if acknowledged writes may be lost',
  }),
  node: text.optional().meta({
    value: 'NAME',
    description:
      'which node of the topology this process is, or the name of a node that joins: ' +
      'the next free `node-N` if not given',
  }),
  data: text.meta({ value: 'DIR', description: "this node's own directory" }),
  create: yes.default(false).meta({
    description: 'first start of this node: write its identity; without it an empty directory is refused',
  }),
  restored: yes.default(false).meta({
    description:
      'for one start of every node, after all data directories were restored from copies of different moments',
  }),
  listen: text
    .refine(isAddress, { error: addressForm })
    .optional()
    .meta({
      value: 'HOST:PORT',
      description:
        "where to listen, if it differs from the node's address; " +
        'if not given, a node that joins takes the first free port above that of `--join`',
    }),
  ...redisOptions,
  allowAddress: list.pipe(ranges).default([]).meta({
    value: 'ADDRESS|CIDR',
    description: 'also listen on an address that is not loopback, without any authentication: for closed test networks',
  }),
  tlsCertificate: text.optional().meta({
    value: 'FILE',
    description: 'certificate of this node, as PEM: the node then speaks TLS only, and may listen on any address',
  }),
  tlsKey: text.optional().meta({ value: 'FILE', description: "the certificate's private key, as PEM" }),
  tlsCa: text.optional().meta({
    value: 'FILE',
    description: 'certificates of the authorities that sign for this cluster, as PEM',
  }),
  insecure: yes.optional().meta({
    description: 'listen on any address without TLS: everyone who can reach the node can read and change all data',
  }),
  refuseWhenCutOff: text
    .transform(parseDuration)
    .refine((ms) => ms > 0, { error: 'must be a whole number of ms, s, m, h or d, such as 60s' })
    .optional()
    .meta({
      value: 'TIME',
      description: 'refuse all tokens after this time without contact to a majority of the voters, such as 60s',
    }),
  cors: list
    .pipe(z.array(z.string().refine(isOrigin, { error: originForm })))
    .default([])
    .meta({
      value: 'ORIGIN',
      description:
        'answer web pages of this origin, `*` for all: a page may then do whatever the HTTP API and the SDK do',
    }),
  starter: text
    .regex(/^http:\/\/127\.0\.0\.1:\d+$/, { error: 'must be http://127.0.0.1:PORT' })
    .optional()
    .meta({
      value: 'ORIGIN',
      description: 'set by `kv start`: the address to which the node forwards the "Try it" actions of the dashboard',
    }),
  ...memoryOptions,
  requestBudget: z.coerce
    .number({ error: 'must be a number of MiB' })
    .int('must be a whole number of MiB')
    .min(1, 'must be at least 1 MiB')
    .max(65_536, 'must be at most 65536 MiB')
    .default(defaultOptions.requestBytes / mebibyte)
    .meta({
      value: 'MIB',
      description: 'memory for requests in progress, in MiB; when it is used up, requests are refused as `BUSY`',
    }),
  connectionsPerAddress: z.coerce
    .number({ error: 'must be a number' })
    .int('must be a whole number')
    .min(1, 'must be at least 1')
    .optional()
    .meta({
      value: 'N',
      description: 'maximum connections per client address; if not given: half of all, and no limit for loopback',
    }),
  drain: text
    .transform(parseDuration)
    .refine((ms) => ms <= 3_600_000, { error: 'must be a time of at most 1h, such as 10s' })
    .optional()
    .meta({
      value: 'TIME',
      description:
        'after `SIGTERM`, serve for this time while `/readyz` fails, so that load balancers switch away; a node that has left answers 503 for this time',
    }),
  healAfter: text
    .transform(readHealAfter)
    .refine((time) => typeof time === 'object' || time >= 10_000, {
      error: 'must be a time of at least 10s, such as 30m',
    })
    .optional()
    .meta({
      value: 'TIME',
      description: 'remove a node that has been down for this time, and restore its replicas; `30m` is recommended',
    }),
  scrubInterval: text
    .transform((given) => (given === 'off' ? Number.POSITIVE_INFINITY : parseDuration(given)))
    .refine((ms) => ms >= 1000, { error: 'must be off, or a time of at least 1s, such as 7d' })
    .optional()
    .meta({ value: 'TIME', description: 'read and verify all files once in this time, or `off`: `7d` if not given' }),
  eraseWithin: text
    .transform((given) => (given === 'off' ? Number.POSITIVE_INFINITY : parseDuration(given)))
    .refine((ms) => ms >= 10_000, { error: 'must be off, or a time of at least 10s, such as 30d' })
    .optional()
    .meta({
      value: 'TIME',
      description: 'erase deleted values from all files within this time, or `off`: `30d` if not given',
    }),
  ...autoscalingOptions,
  hangDiskFile: text
    .optional()
    .meta({ value: 'FILE', description: 'for drills: while this file exists, the node acts as if its disk hung' }),
  logFile: text
    .optional()
    .meta({ value: 'FILE', description: 'append the log to this file instead of standard output' }),
  logLevel: z
    .string()
    .toLowerCase()
    .pipe(z.enum(logLevels, { error: `must be one of ${logLevels.join(', ')}` }))
    .default('info')
    .meta({ value: 'LEVEL', description: 'how much to log' }),
});

function given(
  key: string,
  error: string,
): { path: [string]; error: string; when: (given: { value: unknown }) => boolean } {
  return { path: [key], error, when: ({ value }) => typeof value === 'object' };
}

/** Adds the rules for combinations of options. They are also checked if a single option is invalid. */
export const configSchema: typeof options = options
  .refine((given) => otherMembers(given).length === 0, {
    path: ['node'],
    error: ({ input }) => `names no node of the topology: choose one of ${otherMembers(input as object).join(', ')}`,
    when: ({ value }) => typeof value === 'object',
  })
  .refine(({ topology, join }) => topology !== undefined || join !== undefined, given('topology', 'is required'))
  .refine(
    ({ topology, join }) => topology === undefined || join === undefined,
    given('join', 'cannot be combined with --topology'),
  )
  .refine(({ node, join }) => node !== undefined || join !== undefined, given('node', 'is required'))
  .refine(({ rack, join }) => rack === undefined || join !== undefined, given('rack', 'goes with --join'))
  .refine(
    ({ dataCentre, join }) => dataCentre === undefined || join !== undefined,
    given('dataCentre', 'goes with --join'),
  )
  .refine(({ replace, join }) => replace === undefined || join !== undefined, given('replace', 'goes with --join'))
  .refine(
    ({ autoscaleOutAfter = 0, autoscaleInAfter = autoscaleOutAfter }) => !(autoscaleInAfter < autoscaleOutAfter),
    given('autoscaleInAfter', 'must not be shorter than --autoscale-out-after'),
  );

export type Config = z.output<typeof configSchema> & { memoryBudget: number };

/** Command-line options that are not part of the configuration. */
const commandOptions = {
  config: { value: 'FILE', description: 'read options from a JSON or YAML file as well' },
  help: { value: undefined, description: 'print this help and exit' },
} as const;

export class ConfigError extends Error {
  override readonly name = 'ConfigError';
  readonly code = 'INVALID_CONFIG';
  /** One sentence for each configuration error. */
  readonly faults: readonly string[];

  constructor(faults: readonly string[], options?: { cause?: unknown }) {
    super(`the configuration is not valid: ${faults.join('; ')} (see --help)`, options);
    this.faults = faults;
  }
}

export interface OptionRow {
  readonly flag: string;
  readonly variable: string;
  /** Placeholder for the value, such as `FILE`. Undefined for a switch. */
  readonly value: string | undefined;
  /** The default value. Absent for switches, lists and required options. */
  readonly fallback: string | undefined;
  readonly description: string;
}

/** Describes each option, for `--help` and the documentation. */
export function optionRows(): OptionRow[] {
  return Object.entries(configSchema.shape).map(([key, schema]) => {
    const { value, description = '' } = (schema.meta() ?? {}) as { value?: string; description?: string };
    return { flag: flagOf(key), variable: variableOf(key), value, fallback: fallbackOf(schema), description };
  });
}

export function helpText(): string {
  const rows = optionRows().map(({ flag, variable, value, fallback, description }) => ({
    left: value === undefined ? flag : `${flag} ${value}`,
    right: `${description}${fallback === undefined ? '' : ` (default ${fallback})`} [${variable}]`,
  }));
  for (const [key, { value, description }] of Object.entries(commandOptions)) {
    rows.push({ left: value === undefined ? `--${key}` : `--${key} ${value}`, right: description });
  }
  const width = Math.max(...rows.map(({ left }) => left.length));
  const lines = rows.map(({ left, right }) => `  ${left.padEnd(width)}  ${right}`);
  const usage = [
    'usage: kv node --topology FILE --node NAME --data DIR [option …]',
    '       kv node --join HOST:PORT --data DIR [option …]',
    'In a clone, write `node apps/node/dist/main.js` instead of `kv node`.',
  ];
  return [...usage, '', ...lines].join('\n');
}

/**
 * @param warn is called for each flag that overrides an earlier one
 * @returns `'help'` when help was asked for
 * @throws ConfigError naming every fault
 */
export function readConfig(args: readonly string[], environment: NodeJS.ProcessEnv, warn?: Warn): Config | 'help' {
  const flags = readFlags(args, flagOptions(), warn);
  if (flags === 'help') return 'help';
  const faults = [...flags.faults];
  const path = flags.config ?? environment['KV_CONFIG'];
  const overrides = { ...readEnvironment(environment), ...flags.options };
  const pathFault = describeUrlFault('--config (KV_CONFIG)', path, warn);
  if (pathFault !== undefined) throw new ConfigError([...faults, `--config (KV_CONFIG) ${pathFault}`]);
  const given = { ...readFile(path, faults), ...overrides };
  const nameOf = (key: string): string =>
    Object.hasOwn(given, key) && !Object.hasOwn(overrides, key)
      ? `${key} in ${path}`
      : `${flagOf(key)} (${variableOf(key)})`;
  const ofWrongKind = new Set<string>();
  for (const [key, schema] of Object.entries(configSchema.shape)) {
    const isPath = ['DIR', 'FILE'].includes(String(schema.meta()?.['value']));
    const fault =
      describeKindFault(schema, given[key]) ?? (isPath ? describeUrlFault(nameOf(key), given[key], warn) : undefined);
    if (fault === undefined) continue;
    faults.push(`${nameOf(key)} ${fault}`);
    ofWrongKind.add(key);
  }
  const checked = configSchema.safeParse(given, { reportInput: true });
  for (const issue of checked.error?.issues ?? []) {
    const key = String(issue.path[0]);
    // An issue in a list names one item. Other issues may carry the converted value, so show the value that the user wrote.
    const value = issue.path.length > 1 ? issue.input : given[key];
    if (issue.code === 'unrecognized_keys') faults.push(...issue.keys.map(describeUnknown));
    else if (!ofWrongKind.has(key)) faults.push(`${nameOf(key)} ${withValue(issue.message, value)}`);
  }
  if (faults.length > 0 || checked.data === undefined) throw new ConfigError(faults, { cause: checked.error });
  const { nodesOnMachine, memoryBudget = defaultMemoryBudget(nodesOnMachine) } = checked.data;
  return { ...checked.data, memoryBudget };
}

/** Returns an error message if the path looks like a URL. If such a path exists it may hold the node's data, so this only warns. */
function describeUrlFault(name: string, path: unknown, warn: Warn | undefined): string | undefined {
  const url = typeof path === 'string' ? findUrlAsPath(path) : undefined;
  if (url?.existing === undefined) return url?.message;
  warn?.(`${name} ${url.message}`);
  return undefined;
}

function flagOptions(): Map<string, FlagOption> {
  const known = new Map<string, FlagOption>([['config', { key: 'config', type: 'string' }]]);
  for (const [key, schema] of Object.entries(configSchema.shape)) {
    const type = schema.meta()?.['value'] === undefined ? 'boolean' : 'string';
    known.set(flagOf(key).slice(2), { key, type, isList: Array.isArray(schema.safeParse(undefined).data) });
  }
  return known;
}

function readEnvironment(environment: NodeJS.ProcessEnv): Record<string, unknown> {
  const given = Object.keys(configSchema.shape).map((key) => [key, environment[variableOf(key)]] as const);
  return Object.fromEntries(given.filter(([, value]) => value !== undefined));
}

function readFile(path: string | undefined, faults: string[]): Record<string, unknown> {
  if (path === undefined) return {};
  const folder = dirname(resolve(path));
  // Other relative paths start from the working directory, as in flags.
  const located = (_key: unknown, value: unknown): unknown =>
    typeof value === 'string' ? value.replace(/^\$\{configDir\}/, () => folder) : value;
  try {
    // YAML allows CR alone as a line end, but the parser does not.
    const content: unknown = parseYaml(decodeSavedText(readFileSync(path)).replaceAll(/\r\n?/g, '\n'), located);
    if (typeof content === 'object' && content !== null && !Array.isArray(content)) return { ...content };
    faults.push(`${path} must hold an object with options`);
  } catch (error) {
    faults.push(`cannot read ${path}: ${oneLine(error)}`);
  }
  return {};
}

/** Suggests the right key, because users often write the name of a flag or a variable into the file. */
function describeUnknown(name: string): string {
  const letters = name.toLowerCase().replaceAll(/^kv_|[-_]/g, '');
  const meant = Object.keys(configSchema.shape).find((key) => key.toLowerCase() === letters);
  return `there is no option ${name}${meant === undefined ? '' : `: in a file, write ${meant}`}`;
}

function fallbackOf(schema: z.ZodType): string | undefined {
  const { data } = schema.safeParse(undefined);
  return typeof data === 'string' || typeof data === 'number' ? String(data) : undefined;
}

function flagOf(key: string): string {
  return `--${key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

function variableOf(key: string): string {
  return `KV_${key.replaceAll(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`;
}

function oneLine(error: unknown): string {
  return (error instanceof Error ? error.message : String(error)).split('\n')[0] ?? '';
}
