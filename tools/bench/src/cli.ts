/** `npm run bench -- SUITE [options]`. */
import { autoscaleSuite } from './autoscale/autoscale-suite.ts';
import { backupSuite } from './backup/backup-suite.ts';
import { clusterSuite } from './cluster/cluster-suite.ts';
import { collectionsSuite } from './collections/collections-suite.ts';
import { commandSuite } from './command/command-suite.ts';
import { UsageError } from './command-line.ts';
import { elasticSuite } from './elastic/elastic-suite.ts';
import { eventSuites } from './elastic/event-suites.ts';
import { growthSuite } from './growth/growth-suite.ts';
import { keysSuite } from './keys/keys-suite.ts';
import { latencySuite } from './latency/latency-suite.ts';
import { overloadSuite } from './overload/overload-suite.ts';
import { alignColumns } from './report/formatting.ts';
import { routineSuite } from './routine/routine-suite.ts';
import { scaleSuite } from './scale/scale-suite.ts';
import { scrubSuite } from './scrub/scrub-suite.ts';
import { skewSuite } from './skew/skew-suite.ts';
import { spaceSuite } from './space/space-suite.ts';
import { storageSuite } from './storage/storage-suite.ts';
import { type AnySuite, runSuite, usageOf } from './suite.ts';
import { sustainedSuite } from './sustained/sustained-suite.ts';
import { zonesSuite } from './zones/zones-suite.ts';

const suites: readonly AnySuite[] = [
  clusterSuite,
  latencySuite,
  routineSuite,
  overloadSuite,
  growthSuite,
  keysSuite,
  sustainedSuite,
  scaleSuite,
  skewSuite,
  zonesSuite,
  autoscaleSuite,
  elasticSuite,
  ...eventSuites,
  scrubSuite,
  collectionsSuite,
  commandSuite,
  backupSuite,
  storageSuite,
  spaceSuite,
];

const overview = [
  'npm run bench -- SUITE [options]\n',
  ...alignColumns(
    suites.map((one) => [`  ${one.name}`, one.summary]),
    2,
  ),
  '\nnpm run bench -- SUITE --help lists the options of a suite.',
].join('\n');

const [name = '', ...argv] = process.argv.slice(2);
const suite = suites.find((one) => one.name === name);

async function main(): Promise<number> {
  if (suite !== undefined) return runSuite(suite, argv);
  if (name !== '--help') throw new UsageError(name === '' ? 'name a suite' : `there is no suite ${name}`);
  console.log(overview);
  return 0;
}

main().then(
  (code) => (process.exitCode = code),
  (error: unknown) => {
    console.error(error instanceof UsageError ? `${error.message}\n\n${suite ? usageOf(suite) : overview}` : error);
    process.exitCode = 2;
  },
);
