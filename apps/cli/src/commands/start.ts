/** `kv start`: runs a cluster on this machine until it is stopped. */
import { type Bounds, clusterLimits, startCommand } from '@kv/local-cluster';
import type { Invocation } from '../command-line/command.ts';
import { nodeProgram } from '../command-line/installation.ts';
import { usageError } from '../terminal/command-error.ts';
import { createTerminal, launcherOf } from '../terminal/local-terminal.ts';
import { readDuration, readWholeNumber } from '../terminal/units.ts';

interface Options {
  readonly nodes?: string;
  readonly 'data-centres'?: string;
  readonly port?: string;
  readonly redis?: string;
  readonly cors?: string;
  readonly data?: string;
  readonly autoscale?: string;
  readonly 'heal-after'?: string;
}

export async function run({ options, json, kv }: Invocation<Options>): Promise<number> {
  const launcher = launcherOf(kv);
  const { nodes, port, redis, cors, autoscale, 'heal-after': healAfter, data = launcher.data } = options;
  const { 'data-centres': dataCentres } = options;
  const cluster = {
    ...(dataCentres !== undefined && { dataCentres }),
    ...(nodes !== undefined && { nodes: readNumber('nodes', nodes) }),
    ...(port !== undefined && { port: readNumber('port', port) }),
    ...(redis !== undefined && { redis: readNumber('redis', redis) }),
    ...(cors !== undefined && { cors: readOrigins(cors) }),
    ...(autoscale !== undefined && { autoscale: readBounds(autoscale) }),
    ...(healAfter !== undefined && { healAfter: readHealAfter(healAfter) }),
  };
  return startCommand({ ...cluster, data, program: nodeProgram(), launcher }, createTerminal(json));
}

function readNumber(name: keyof typeof clusterLimits | 'redis', text: string): number {
  const { from, to } = clusterLimits[name === 'redis' ? 'port' : name];
  return readWholeNumber(name, text, from, to);
}

function readOrigins(text: string): string {
  const isOrigin = (each: string): boolean => each === '*' || (URL.canParse(each) && new URL(each).origin === each);
  if (text.split(',').every((each) => isOrigin(each.trim()))) return text;
  throw usageError(`--cors must be origins such as http://localhost:5173, without a path, got "${text}"`);
}

function readHealAfter(text: string): string {
  if (readDuration('heal-after', text) >= 10_000) return text;
  throw usageError(`--heal-after must be a time of at least 10s, such as 30m, got "${text}"`);
}

function readBounds(text: string): Bounds {
  const { from: min, to: max } = clusterLimits.nodes;
  const [, from = NaN, to = NaN] = /^(\d+)\.\.(\d+)$/.exec(text)?.map(Number) ?? [];
  if (from >= min && to >= from && to <= max) return { from, to };
  throw usageError(`--autoscale must be two numbers of nodes from ${min} to ${max}, such as 3..6, got "${text}"`);
}
