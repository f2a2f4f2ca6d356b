/** `npm run e2e -- kubernetes`. */
import { parseArgs } from 'node:util';
import { bundleCommand } from '../bundled-command.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { installPrograms } from './sandbox/programs.ts';
import { runInSandbox, whyNoSandbox } from './sandbox/sandbox.ts';

export async function kubernetesCommand(args: readonly string[]): Promise<number> {
  const options = { programs: { type: 'string', default: '/var/cache/kv-kubernetes' } } as const;
  const { programs } = parseArgs({ args: [...args], options }).values;
  const whyNot = whyNoSandbox();
  if (whyNot !== undefined) {
    console.error(`this test ${whyNot}`);
    return 2;
  }
  const path = await installPrograms(programs, console.log);
  await bundleCommand();
  await using folder = await makeTemporaryFolder();
  const logs = await makeTemporaryFolder();
  const script = new URL('main.js', import.meta.url);
  const code = await runInSandbox(script, [logs.path], { folder: folder.path, path });
  if (code === 0) await logs[Symbol.asyncDispose]();
  else console.error(`the logs of Kubernetes and of all pods are in ${logs.path}`);
  return code;
}
