/** `npm run bench -- scrub`: shows what a scrub costs puts and cold gets. */
import { canRun } from '../cluster/installed.ts';
import { usualMemoryBudgetMib } from '../cluster/servers/servers.ts';
import { defaultDataFolder, parseOptions, readInteger, readMemoryBudget, UsageError } from '../command-line.ts';
import { packageVersion } from '../measurement/package-version.ts';
import { describePlatform } from '../measurement/platform.ts';
import type { Progress } from '../progress.ts';
import { describeSetting } from '../report/describe.ts';
import type { Suite } from '../suite.ts';
import { judgeScrub, printScrub, type ScrubReport } from './scrub-report.ts';
import { runScrub, type ScrubRequest } from './scrub-run.ts';

interface ScrubArguments extends ScrubRequest {
  readonly json: boolean;
  readonly quick: boolean;
}

const usual = { megabytes: '1000', budget: usualMemoryBudgetMib, seconds: '5', rounds: '6' };
const small = { megabytes: '20', budget: 16, seconds: '1', rounds: '1' };

const usage = `npm run bench -- scrub [options]

  --json               print the report as JSON, and the tables to standard error
  --quick              little data and one short round, to see that everything works
  --megabytes N        how many MB each node gets, in values of 10 kB (default ${usual.megabytes})
  --memory-budget MIB  of each node (default ${usual.budget})
  --seconds N          how long each measurement takes (default ${usual.seconds})
  --rounds N           how often each side is measured (default ${usual.rounds})
  --data DIR           a folder on the disk to be measured; what is put there is removed (default /var/tmp)
  --help
`;

export const scrubSuite: Suite<ScrubArguments, ScrubReport> = {
  usage,
  parse,
  measure,
  print: printScrub,
  isWhole: ({ targets }) => targets.length > 0,
};

function parse(argv: readonly string[]): ScrubArguments | undefined {
  const texts = ['megabytes', 'memory-budget', 'seconds', 'rounds', 'data'] as const;
  const values = parseOptions(argv, texts, ['json', 'quick', 'help']);
  if (values.help === true) return undefined;
  const quick = values.quick === true;
  const defaults = quick ? small : usual;
  return {
    json: values.json === true,
    quick,
    megabytes: readInteger('--megabytes', values.megabytes ?? defaults.megabytes, 1e6),
    memoryBudgetMib: readMemoryBudget(values['memory-budget']) ?? defaults.budget,
    seconds: readInteger('--seconds', values.seconds ?? defaults.seconds, 600),
    rounds: readInteger('--rounds', values.rounds ?? defaults.rounds, 99),
    data: values.data ?? defaultDataFolder(),
  };
}

async function measure(args: ScrubArguments, progress: Progress, signal: AbortSignal): Promise<ScrubReport> {
  if (!canRun('cc')) throw new UsageError('the slow disk of this bench needs Linux and a C compiler, cc');
  const platform = describePlatform(args.data);
  const versions = { ours: packageVersion('@kv/client-sdk') };
  const setting = { quick: args.quick, startedAt: new Date().toISOString(), platform, versions };
  progress.print(describeSetting(setting));
  return { ...setting, ...judgeScrub(await runScrub(args, (text) => progress.say(text), signal)) };
}
