/** Loads documents into three nodes, backs them up, and restores them into three new nodes. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connect } from '@kv/client-sdk';
import type { Servers } from '../cluster/servers/servers.ts';
import { withServers } from '../cluster/servers/with-servers.ts';
import { runProgram, type Usage } from '../command/command-run.ts';
import { makeDocument } from '../measurement/documents.ts';
import { sumProcessorTimeUs } from '../measurement/process-io.ts';
import { Random } from '../measurement/random.ts';
import type { Context } from '../suite.ts';

export interface BackupRequest {
  readonly documents: number;
  /** The script of the command. */
  readonly kv: string;
  /** A new directory, which the caller removes. */
  readonly data: string;
}

type Times = Omit<Usage, 'peakBytes'>;
type ClientTimes = Omit<Times, 'nodesSeconds'>;
export type BackupTimes = Readonly<Record<'load' | 'first' | 'unchanged' | 'skipping' | 'restore', Times>>;

/** As many as `kv restore` has. */
const writesInFlight = 256;
/** They are generated before the load, which would otherwise measure the generator. Nodes compress each one alone. */
const distinctDocuments = 1000;

export async function runBackup(
  { documents, kv, data }: BackupRequest,
  { say, signal }: Pick<Context, 'say' | 'signal'>,
): Promise<BackupTimes> {
  const target = join(data, 'backups');
  const output = join(data, 'output.json');
  const command = (servers: Servers, ...args: string[]): Promise<Times> => {
    const program = { name: `kv ${args.join(' ')}`, args: [kv, ...args, '--json'], output };
    say(program.name);
    return withNodeTime(servers, () => runProgram(program, { ...process.env, KV_URL: urlOf(servers) }, signal));
  };
  say(`loading ${documents} documents`);
  const backups = await withServers('ours', { data, signal }, async (servers) => ({
    load: await withNodeTime(servers, () => load(urlOf(servers), documents, signal)),
    first: await command(servers, 'backup', '--to', target),
    unchanged: await command(servers, 'backup', '--to', target),
    skipping: await command(servers, 'backup', '--to', target, '--skip-verified', '1d'),
  }));
  const restore = await withServers('ours', { data, signal }, (servers) =>
    command(servers, 'restore', '--from', target),
  );
  const { keyspaces } = JSON.parse(await readFile(output, 'utf8')) as { keyspaces: { written: number }[] };
  const restored = keyspaces.reduce((sum, { written }) => sum + written, 0);
  if (restored !== documents) throw new Error(`the restore wrote ${restored} of ${documents} documents`);
  return { ...backups, restore };
}

async function load(url: string, documents: number, signal: AbortSignal): Promise<ClientTimes> {
  const random = new Random(1);
  const pool = Array.from({ length: distinctDocuments }, () => makeDocument(random));
  await using client = await connect(url);
  const keyspace = client.keyspace('default');
  const options = { contentType: 'application/json', timeoutMs: 60_000 };
  let next = 0;
  const write = async (): Promise<void> => {
    for (let index = next++; index < documents; index = next++) {
      signal.throwIfAborted();
      await keyspace.set(`order/${index}`, pool[index % pool.length], options);
    }
  };
  const startMs = performance.now();
  const startUsage = process.cpuUsage();
  await Promise.all(Array.from({ length: writesInFlight }, write));
  const { user, system } = process.cpuUsage(startUsage);
  return { seconds: (performance.now() - startMs) / 1000, processorSeconds: (user + system) / 1e6 };
}

async function withNodeTime({ pids }: Servers, work: () => Promise<ClientTimes>): Promise<Times> {
  const cpuSeconds = (): number => (sumProcessorTimeUs(pids) ?? Number.NaN) / 1e6;
  const before = cpuSeconds();
  return { ...(await work()), nodesSeconds: cpuSeconds() - before };
}

function urlOf({ addresses }: Servers): string {
  return `kv://${addresses.join(',')}`;
}
