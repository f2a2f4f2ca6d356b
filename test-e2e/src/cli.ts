/** `npm run e2e -- kill`, `faults`, `fuzz`, `slow`, `elastic`, `centres`, `autoscaling`, `unattended`, `kubernetes`, `systemd`, `compose` or `clients`: the long form of the end-to-end tests, with their figures; `sample`: data for one. */
import { autoscalingCommand } from './autoscaling/command.ts';
import { centresCommand } from './centres/command.ts';
import { clientsCommand } from './client-comparison/command.ts';
import { elasticCommand } from './elastic/command.ts';
import { faultsCommand } from './faults/command.ts';
import { fuzzCommand } from './fuzz/command.ts';
import { killCommand } from './kill/command.ts';
import { kubernetesCommand } from './kubernetes/command.ts';
import { mirrorCommand } from './mirror/command.ts';
import { composeCommand, systemdCommand } from './servers/command.ts';
import { slowCommand } from './slow-clients/command.ts';
import { sampleCommand } from './stored-data/command.ts';
import { unattendedCommand } from './unattended/command.ts';

const commands: Readonly<Record<string, (args: readonly string[]) => Promise<number>>> = {
  kill: killCommand,
  faults: faultsCommand,
  fuzz: fuzzCommand,
  mirror: mirrorCommand,
  slow: slowCommand,
  elastic: elasticCommand,
  centres: centresCommand,
  autoscaling: autoscalingCommand,
  unattended: unattendedCommand,
  kubernetes: kubernetesCommand,
  systemd: systemdCommand,
  compose: composeCommand,
  clients: clientsCommand,
  sample: sampleCommand,
};
const usage = [
  'usage: npm run e2e -- kill [--rounds 20] [--round-ms 4000] [--seed 1]',
  '       npm run e2e -- faults [--minutes 4] [--seed N] [--machines]',
  '       npm run e2e -- fuzz [--requests 20000] [--frames 100000] [--seed N]',
  '       npm run e2e -- mirror [--rounds 8] [--seed 1]',
  '       npm run e2e -- slow [--connections 1000] [--seconds 60]',
  '       npm run e2e -- elastic [--quick]',
  '       npm run e2e -- centres [--quick]',
  '       npm run e2e -- autoscaling [--quick | --racks [--port N]]',
  '       npm run e2e -- unattended [--port N]',
  '       npm run e2e -- kubernetes [--programs <folder for downloads>]',
  '       npm run e2e -- systemd [--suite bookworm] [--programs <folder for downloads>]',
  '       npm run e2e -- compose [--programs <folder for downloads>]',
  '       npm run e2e -- clients [--only <part of a name>] [--seed 1] [--cache <file>]',
  '       npm run e2e -- sample --program <main.js of a release> [--backup <its kv.js>] [--two-centres] --to <folder>',
  '       npm run e2e -- sample --application <version of a release> --to <folder>',
].join('\n');

async function main([name = '', ...args]: readonly string[]): Promise<number> {
  const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
  if (command !== undefined) return command(args);
  console.error(usage);
  return 2;
}

process.exitCode = await main(process.argv.slice(2));
