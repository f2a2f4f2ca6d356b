/** `npm run bench -- autoscale`: the real autoscaler sizes a model of a cluster, in virtual time. */
import { setImmediate } from 'node:timers/promises';
import { type CommonArguments, choice, commandLine, integer, optional, path, UsageError } from '../command-line.ts';
import { writePlot } from '../report/line-chart.ts';
import type { Suite } from '../suite.ts';
import { type AutoscaleReport, addToWeek, describeRows, plotWeek, type Row, type Week } from './autoscale-report.ts';
import { type Case, caseNames, caseOfTrace, cases, readTrace } from './cases.ts';
import { type ModelSetting, runModel } from './model-run.ts';
import { missesOf, musts } from './musts.ts';

interface Planned extends ModelSetting {
  readonly name: string;
  readonly case: Case;
}

interface AutoscaleArguments extends CommonArguments {
  readonly runs: readonly Planned[];
  readonly plot: string | undefined;
}

const defaultGb = 200;

const options = {
  names: choice('--case', caseNames),
  trace: optional(
    '--trace FILE',
    'your own load in place of the cases: one line for each minute, and 1 saturates a node',
    path,
  ),
  gb: optional(
    '--gb N',
    `the distinct data; each disk has 1,000 GB (default ${defaultGb}, and for three cases also 1)`,
    integer(10_000),
  ),
  plot: optional('--plot FILE', 'write an SVG of the first week of `office`, or else of the first row', path),
};

export const autoscaleSuite: Suite<AutoscaleArguments, Pick<AutoscaleReport, 'rows' | 'week'>> = {
  name: 'autoscale',
  summary: 'the overload, servers and moves that the autoscaler causes in a model of a cluster',
  commandLine: commandLine(options, ({ names, trace, gb, ...values }) => {
    if (names !== undefined && trace !== undefined) throw new UsageError('give either --case or --trace');
    const inBoth = (name: string, one: Case): Planned[] =>
      [3, 0].map((zones) => ({ name, case: one, zones, gb: gb ?? defaultGb }));
    if (trace !== undefined) return { ...values, runs: inBoth('trace', caseOfTrace(readTrace(trace))) };
    const chosen = names ?? caseNames.filter((name) => !values.quick || cases[name].days === 1);
    const small = musts.filter((must) => gb === undefined && must.gb !== defaultGb && chosen.includes(must.name));
    const runs = chosen.flatMap((name) => inBoth(name, cases[name]));
    return {
      ...values,
      runs: [...runs, ...small.map(({ limits: _, ...must }) => ({ ...must, case: cases[must.name] }))],
    };
  }),
  async measure({ runs, plot }, { say, signal }) {
    if (plot !== undefined) writePlot(plot, '');
    const plotted = runs.find(({ name }) => name === 'office') ?? runs[0];
    const title = `The load "${plotted?.name}", with ${plotted?.gb} GB in ${plotted?.zones} zones`;
    const week: Week = { title, quarters: [] };
    const rows: Row[] = [];
    for (const run of runs) {
      const { name, zones, gb } = run;
      say(`${name}, ${zones} zones, ${gb} GB`);
      // A signal is handled only between turns of the event loop.
      await setImmediate(undefined, { signal });
      const outcome = runModel(run.case, run, run === plotted ? (moment) => addToWeek(week, moment) : undefined);
      const must = musts.find((each) => each.name === name && each.zones === zones && each.gb === gb);
      rows.push({
        name,
        zones,
        gb: run.case.gb?.(0) ?? gb,
        ...outcome,
        ...(must && { misses: missesOf(must, outcome) }),
      });
    }
    if (plot !== undefined) writePlot(plot, plotWeek(week));
    return { rows, week };
  },
  print: ({ rows }, print) => ['', ...describeRows(rows)].forEach((line) => print(line)),
};
