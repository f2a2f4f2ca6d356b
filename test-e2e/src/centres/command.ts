/** `npm run e2e -- centres`. */
import { parseArgs } from 'node:util';
import { followRunbook } from './follow-runbook.ts';
import { type CentresLoad, quick, runCentres } from './run-centres.ts';

const long: CentresLoad = { perSecond: 300, calmSeconds: 30, cutSeconds: 60 };
/**
 * By how much the other data centre may slow local writes down, how many messages may go there for each write, and how long copies may
 * differ after a cut.
 */
const bounds = { slowerMs: 5, messagesAcross: 1.05, equalAfterSeconds: 60 };

export async function centresCommand(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({ args: [...args], options: { quick: { type: 'boolean', default: false } } });
  const found = await runCentres(values.quick ? quick : long);
  console.log(JSON.stringify(found, undefined, 1));
  const runbook = await followRunbook();
  console.log(JSON.stringify({ runbook }, undefined, 1));
  const { medianMs, messagesAcross, failed, equalAfterSeconds } = found;
  const isNear = medianMs.both <= medianMs.one + bounds.slowerMs && messagesAcross <= bounds.messagesAcross;
  return isNear &&
    Object.keys({ ...failed, ...runbook.failed }).length === 0 &&
    equalAfterSeconds < bounds.equalAfterSeconds
    ? 0
    : 1;
}
