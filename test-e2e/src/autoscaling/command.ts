/** `npm run e2e -- autoscaling`. */
import { parseArgs } from 'node:util';
import { findFreePorts } from '@kv/local-cluster';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { type AutoscalingOptions, runAutoscaling } from './run-autoscaling.ts';
import { runRacks } from './run-racks.ts';

type Run = Omit<AutoscalingOptions, 'data' | 'say' | 'signal'>;

export async function autoscalingCommand(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...args],
    options: { quick: { type: 'boolean' }, racks: { type: 'boolean' }, port: { type: 'string' } },
  });
  await using folder = await makeTemporaryFolder();
  const say = (what: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${what}`);
  if (values.racks) return await scaleRacks(folder.path, values.port, say);
  const found = await runAutoscaling({ ...(values.quick ? quick : long), data: folder.path, say });
  console.log(JSON.stringify(found, undefined, 1));
  const { calm, growing, shrinking, lost, staleReads } = found;
  const scaled = [calm, growing, shrinking];
  const failures = scaled.flatMap(({ failed }) => Object.keys(failed));
  const { bounds, grown } = values.quick ? quick : long;
  const isScaled = scaled.map(({ wanted }) => wanted).join() === [bounds.from, grown, bounds.from].join();
  const isWhole = lost + staleReads + failures.length === 0;
  return isWhole && isScaled && growing.seconds <= answeredWithinSeconds ? 0 : 1;
}

/** Three founders, three more servers, and spares for starts that fail. */
const portCount = 9;

async function scaleRacks(folder: string, port: string | undefined, say: (what: string) => void): Promise<number> {
  const ports =
    port === undefined
      ? await findFreePorts(portCount)
      : Array.from({ length: portCount }, (_, index) => Number(port) + index);
  // These servers are no children of this process, so it must stop them itself.
  const interrupted = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupted.abort());
  const found = await runRacks({ folder, ports, say, signal: interrupted.signal });
  console.log(JSON.stringify(found, undefined, 1));
  const { growing, shrinking, staleReads, lost, lostInBackup, isReplaced } = found;
  const failures = [growing, shrinking].flatMap(({ failed }) => Object.keys(failed));
  const isEven = growing.racks === 'aabbcc' && shrinking.racks === 'abc';
  return isEven && isReplaced && staleReads + lost + lostInBackup + failures.length === 0 ? 0 : 1;
}

/** The cluster must have grown so soon after the load rose. */
const answeredWithinSeconds = 600;

export const quick: Run = {
  bounds: { from: 3, to: 4 },
  environment: { KV_AUTOSCALE_OPERATIONS: '15', KV_AUTOSCALE_OUT_AFTER: '10s', KV_AUTOSCALE_IN_AFTER: '10s' },
  ...{ low: 25, high: 58, grown: 4, calmSeconds: 3 },
  ...{ values: 150, valueBytes: 1000 },
};
const long: Run = {
  bounds: { from: 3, to: 6 },
  environment: { KV_AUTOSCALE_OPERATIONS: '300' },
  ...{ low: 600, high: 1300, grown: 5, calmSeconds: 90 },
  ...{ values: 20_000, valueBytes: 1000 },
};
