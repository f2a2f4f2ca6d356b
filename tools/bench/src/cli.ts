/** `npm run bench -- SUITE [options]`. */
import { clusterSuite } from './cluster/cluster-suite.ts';
import { collectionsSuite } from './collections/collections-suite.ts';
import { commandSuite } from './command/command-suite.ts';
import { UsageError } from './command-line.ts';
import { elasticSuite } from './elastic/elastic-suite.ts';
import { growthSuite } from './growth/growth-suite.ts';
import { joinSuite } from './elastic/join-suite.ts';
import { splitSuite } from './elastic/split-suite.ts';
import { overloadSuite } from './overload/overload-suite.ts';
import { scrubSuite } from './scrub/scrub-suite.ts';
import { spaceSuite } from './space/space-suite.ts';
import { storageSuite } from './storage/storage-suite.ts';
import { runSuite } from './suite.ts';
import { sustainedSuite } from './sustained/sustained-suite.ts';

const suites = new Map([
  ['storage', { usage: storageSuite.usage, run: (argv: readonly string[]) => runSuite(storageSuite, argv) }],
  ['cluster', { usage: clusterSuite.usage, run: (argv: readonly string[]) => runSuite(clusterSuite, argv) }],
  ['growth', { usage: growthSuite.usage, run: (argv: readonly string[]) => runSuite(growthSuite, argv) }],
  ['sustained', { usage: sustainedSuite.usage, run: (argv: readonly string[]) => runSuite(sustainedSuite, argv) }],
  ['space', { usage: spaceSuite.usage, run: (argv: readonly string[]) => runSuite(spaceSuite, argv) }],
  ['elastic', { usage: elasticSuite.usage, run: (argv: readonly string[]) => runSuite(elasticSuite, argv) }],
  ['join', { usage: joinSuite.usage, run: (argv: readonly string[]) => runSuite(joinSuite, argv) }],
  ['split', { usage: splitSuite.usage, run: (argv: readonly string[]) => runSuite(splitSuite, argv) }],
  ['scrub', { usage: scrubSuite.usage, run: (argv: readonly string[]) => runSuite(scrubSuite, argv) }],
  ['overload', { usage: overloadSuite.usage, run: (argv: readonly string[]) => runSuite(overloadSuite, argv) }],
  [
    'collections',
    { usage: collectionsSuite.usage, run: (argv: readonly string[]) => runSuite(collectionsSuite, argv) },
  ],
  ['command', { usage: commandSuite.usage, run: (argv: readonly string[]) => runSuite(commandSuite, argv) }],
]);

const [name = '', ...argv] = process.argv.slice(2);
const suite = suites.get(name);
const usage = suite?.usage ?? [...suites.values()].map((one) => one.usage).join('\n');

async function main(): Promise<number> {
  if (suite !== undefined) return suite.run(argv);
  if (name !== '--help') {
    throw new UsageError(`name what to measure: ${[...suites.keys()].join(', ')}${name && `, not ${name}`}`);
  }
  console.log(usage);
  return 0;
}

main().then(
  (code) => (process.exitCode = code),
  (error: unknown) => {
    console.error(error instanceof UsageError ? `${error.message}\n\n${usage}` : error);
    process.exitCode = 2;
  },
);
