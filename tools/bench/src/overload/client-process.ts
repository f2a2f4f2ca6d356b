/** A process that generates load: it runs the stages that its parent sends, and answers with their outcomes. */
import { boundWork } from './bounded-work.ts';
import { openEtcdWork } from './etcd-work.ts';
import { openOurWork } from './our-work.ts';
import type { Job } from './outcome.ts';
import { openRedisWork } from './redis-work.ts';
import { runStages } from './stages.ts';
import type { Target } from './workloads.ts';

process.once('disconnect', () => process.exit(1));

const target = JSON.parse(process.argv[2] ?? '') as Target;
const openOurs = target.workload === 'multi' ? openRedisWork : openOurWork;
const work = await (target.engine === 'etcd' ? openEtcdWork : openOurs)(target);
process.on('message', ({ stages, maxRunning }: Job) => {
  const bounded = maxRunning === undefined ? work : boundWork(work, maxRunning);
  void runStages(bounded, stages).then((outcomes) => process.send?.(outcomes));
});
