/** The smaller npm scripts, such as `npm run simulate`, and `install` and `count` for CI. The first argument names the task. */
import { enter } from './enter.mjs';

enter(() => import('./commands/run-task.mjs'));
