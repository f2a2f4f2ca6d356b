import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { sumFamilyTimeUs, sumProcessorTimeUs } from './process-io.ts';

const work = 'while (process.cpuUsage().user < 100_000);';

it.runIf(process.platform === 'linux').each([
  ['a running child', `"$0" -e '${work} console.log(); process.stdin.resume()'; :`],
  ['an ended child', `"$0" -e '${work}'; echo; read line`],
])('sumFamilyTimeUs counts the processor time of %s (needs Linux)', async (_, script) => {
  const shell = spawn('sh', ['-c', script, process.execPath]);
  onTestFinished(() => void shell.stdin.end());
  await once(shell.stdout, 'data');
  const pids = [shell.pid!];
  expect(sumFamilyTimeUs(pids)! - sumProcessorTimeUs(pids)!).toBeGreaterThanOrEqual(80_000);
});
