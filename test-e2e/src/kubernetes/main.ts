/** The process that `command.ts` starts in the sandbox. Its argument is the folder for logs. */
import { Cluster } from './cluster/cluster.ts';
import { runKubernetes } from './run-kubernetes.ts';
import { requireSandbox } from './sandbox/sandbox.ts';

requireSandbox();
const [, , logs = ''] = process.argv;
const say = (what: string): void => void process.stdout.write(`${new Date().toISOString().slice(11, 19)} ${what}\n`);

say('Kubernetes starts');
const cluster = await Cluster.start({ machines: 4, logs });
const hasPassed = await runKubernetes(cluster, say).then(
  (problems) => problems === 0,
  (error: unknown) => {
    say(String(error));
    return false;
  },
);
if (!hasPassed) await cluster.saveState();
say(hasPassed ? 'passed' : 'failed');
// The end of this process ends everything else in the sandbox.
process.exit(hasPassed ? 0 : 1);
