import { describe, expect, it } from 'vitest';
import { UsageError } from '../command-line.ts';
import { clusterCommandLine } from './cluster-arguments.ts';
import { engineNames } from './engines.ts';

const parseClusterArguments = clusterCommandLine.parse;

describe('the command line', () => {
  it('measures everything when nothing is said', () => {
    const args = parseClusterArguments([]);
    expect(args).toMatchObject({
      json: false,
      quick: false,
      valueBytes: [100, 10_240, 10_000],
      rounds: 3,
      namedEngines: [],
    });
    expect(args?.engines).toEqual(engineNames.filter((name) => name !== 'baseline'));
    expect(args?.workloads.map(({ name }) => name)).toEqual([
      'put',
      'put-1',
      'get-one',
      'get-one-1',
      'get-quorum',
      'get-quorum-1',
      'strong-put',
      'strong-put-1',
      'compare-and-set',
      'compare-and-set-1',
      'increment-hot',
      'atomic-2',
      'atomic-hot',
      'scan-page',
      'watch-latency',
      'watch-fanout',
      'changes',
      'ycsb-a',
      'ycsb-b',
      'ycsb-c',
      'http-get',
      'http-put',
      'resp-set',
      'resp-script',
      'resp-get',
      'resp-get-one',
      'resp-set-wide',
      'compare-and-set-wide',
      'strong-put-wide',
      'strong-put-few',
      'scan-tagged',
      'scan-ordered',
      'get-many',
      'set-many',
      'bulk-load',
      'delete-prefix',
      'put-tls',
      'get-one-tls',
      'get-cold',
      'get-quorum-cold',
      'ycsb-b-cold',
      'put-cold',
    ]);
  });

  it('measures one short round when it must be quick, but as long as it is told', () => {
    expect(parseClusterArguments(['--quick'])).toMatchObject({ rounds: 1, effort: { seconds: 0.6 } });
    const longer = parseClusterArguments(['--quick', '--seconds', '4', '--rounds', '2']);
    expect(longer).toMatchObject({ rounds: 2, effort: { seconds: 4, asideSeconds: undefined } });
  });

  it('measures cold data in a quick run only if it is named', () => {
    const coldOf = (line: string[]) => parseClusterArguments(line)?.workloads.filter(({ cold }) => cold).length;
    expect([coldOf(['--quick']), coldOf(['--quick', '--workload', 'get-cold'])]).toEqual([0, 1]);
  });

  it('is explained on request', () => {
    expect(parseClusterArguments(['--help'])).toBeUndefined();
  });

  it.each([
    [['--engine', 'baseline'], '--engine baseline needs --baseline'],
    [['--engine', 'dynamo'], `--engine takes ${engineNames.join(', ')}, got "dynamo"`],
    [['--workload', 'puts'], 'got "puts"'],
    [['--seconds', '0'], '--seconds takes a number from 1 to 600, got "0"'],
    [['--engine', 'ceiling', '--workload', 'strong-put'], 'none of these workloads'],
    [['--workload', 'increment-hot', '--value-bytes', '10000'], 'none of these workloads'],
  ])('refuses %j', (line, message) => {
    expect(() => parseClusterArguments(line)).toThrow(UsageError);
    expect(() => parseClusterArguments(line)).toThrow(message);
  });
});
