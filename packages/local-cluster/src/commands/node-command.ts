/**
 * `npm run node -- 2`: runs one node of the cluster in a data folder, in the foreground, until it is told to stop. The next number
 * after the last is a new node, which joins.
 */
import { LocalClusterError } from '../cluster/errors.ts';
import { describeExit } from '../cluster/node-process.ts';
import { type NodeCommandOptions, openOrAddNode } from '../cluster/open-node.ts';
import type { Terminal } from './terminal.ts';

/** Returns the exit code: 0 after a requested stop, 1 if the node cannot start or ends by itself. */
export async function nodeCommand(options: NodeCommandOptions, terminal: Terminal): Promise<number> {
  let interrupts = 0;
  try {
    const node = await openOrAddNode(options);
    terminal.onInterrupt(() => {
      interrupts++;
      if (interrupts === 1) void node.stop();
      else node.kill('SIGKILL');
    });
    const started = terminal.step(`starting ${node.name}`);
    await node.start();
    if (interrupts > 0) await node.stop();
    if (await node.ready) {
      started(`${node.name} started (process ${node.pid})`);
      if (node.isNew) terminal.line(`${node.name} has joined, and takes over its part of the data`);
      terminal.line(`Ctrl-C stops ${node.name}`);
      terminal.line(`${node.name} ready http://${node.address}`);
    }
    const exit = await node.exited;
    if (exit.how === 'left') {
      terminal.line(`${node.name} has left the cluster`);
      return 0;
    }
    if (interrupts === 0) throw new LocalClusterError('NODE_FAILED', `${node.name} ${describeExit(exit)}`);
    terminal.line(`${node.name} stopped`);
    return 0;
  } catch (error) {
    if (interrupts > 0) return 0;
    if (!(error instanceof LocalClusterError)) throw error;
    terminal.problem(error.message, error.code);
    return 1;
  }
}
