import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { ConfigError, configSchema, helpText, optionRows, readConfig } from './config.ts';
import { defaultMemoryBudget } from './memory-budget.ts';
import { readTopologyFile } from './topology-file.ts';

const folder = mkdtempSync(join(tmpdir(), 'kv-config-'));
afterAll(() => rmSync(folder, { recursive: true }));

const member = { id: '00000000-0000-4000-8000-000000000001', name: 'node-1', address: '127.0.0.1:7400' };
const topology = fileWith(
  'topology.json',
  JSON.stringify({
    clusterId: '11111111-1111-4111-8111-111111111111',
    partitions: 64,
    members: [member],
    keyspaces: [{ id: 1, name: 'default', replicas: 1 }],
  }),
);
const needed = ['--topology', topology, '--node', 'node-1', '--data', 'd'];

function faultsOf(args: readonly string[], environment: NodeJS.ProcessEnv = {}): readonly string[] {
  try {
    readConfig(args, environment);
  } catch (error) {
    if (error instanceof ConfigError) return error.faults;
    throw error;
  }
  return [];
}

function fileWith(name: string, content: string): string {
  const path = join(folder, name);
  writeFileSync(path, content);
  return path;
}

describe('readConfig', () => {
  it('reads files in UTF-16 with CRLF, as PowerShell saves them', () => {
    const saved = (name: string, text: string): string => {
      const path = join(folder, name);
      writeFileSync(path, Buffer.from(`\ufeff${text}`, 'utf16le'));
      return path;
    };
    const members = [{ ...member, rack: 'Zürich' }];
    const document = { ...(JSON.parse(readFileSync(topology, 'utf8')) as object), members };
    const sixteen = saved('utf16.json', JSON.stringify(document));
    const file = saved('utf16.yaml', `topology: ${sixteen}\r\nnode: node-1\r\ndata: Größe\r\n`);
    expect(readConfig(['--config', file], {})).toMatchObject({ node: 'node-1', data: 'Größe' });
    expect(readTopologyFile(sixteen)).toMatchObject({ topology: { members } });
  });

  it('rejects a file that is not UTF-8, and says so', () => {
    const latin = join(folder, 'latin1.json');
    writeFileSync(latin, Buffer.from('{"rack": "Zürich"}', 'latin1'));
    expect(faultsOf(['--topology', latin, '--node', 'n', '--data', 'd'])[0]).toMatch(
      /cannot read the topology file .*latin1.json: the text is not UTF-8: save it as UTF-8$/,
    );
    expect(faultsOf([...needed, '--config', latin])).toEqual([
      expect.stringMatching(/latin1.json: the text is not UTF-8/),
    ]);
  });

  it('requires topology, node and data, and has defaults for the other options', () => {
    expect(readConfig(needed, {})).toEqual({
      topology,
      node: 'node-1',
      data: 'd',
      create: false,
      restored: false,
      allowAddress: [],
      cors: [],
      memoryBudget: defaultMemoryBudget(),
      requestBudget: 64,
      logLevel: 'info',
    });
  });

  it.each([
    ['--create', { create: true }],
    ['--create=false', { create: false }],
    ['--log-level=debug', { logLevel: 'debug' }],
    ['--listen=127.0.0.1:0', { listen: '127.0.0.1:0' }],
    ['--log-file=node.log', { logFile: 'node.log' }],
    ['--memory-budget=1024', { memoryBudget: 1024 }],
    ['--nodes-on-machine=3', { nodesOnMachine: 3, memoryBudget: defaultMemoryBudget(3) }],
    ['--request-budget=16', { requestBudget: 16 }],
    ['--cors=https://example.com', { cors: ['https://example.com'] }],
    ['--tls-certificate=node.pem', { tlsCertificate: 'node.pem' }],
    ['--insecure', { insecure: true }],
    ['--autoscale=3..6', { autoscale: { least: 3, most: 6 } }],
    ['--autoscale-latency=20ms', { autoscaleLatency: 20 }],
    ['--cors=*', { cors: ['*'] }],
    ['--allow-address=10.0.0.0/8, 192.168.7.1', { allowAddress: ['10.0.0.0/8', '192.168.7.1'] }],
  ])('reads %s', (flag, expected) => {
    expect(readConfig([...needed, flag], {})).toMatchObject(expected);
  });

  it.each(['--data', '--topology', '--tls-key', '--log-file', '--config'])('refuses a URL for %s', (flag) => {
    expect(faultsOf([...needed, flag, 's3://bucket/a'])).toEqual([expect.stringMatching(`^${flag} .*got a URL`)]);
  });

  it('collects a list from repeated flags', () => {
    const args = [...needed, '--allow-address', '10.1.0.1', '--allow-address', '10.1.0.2'];
    expect(readConfig(args, {})).toMatchObject({ allowAddress: ['10.1.0.1', '10.1.0.2'] });
  });

  it.each([
    ['20s', 20_000],
    ['20000ms', 20_000],
    ['900000', 900_000],
    ['86400', { whyOff: '--heal-after must have a unit, got 86400: write a time such as 30m, and restart the node' }],
    ['30', { whyOff: '--heal-after must have a unit, got 30: write a time such as 30m, and restart the node' }],
  ])('reads --heal-after %s as %j', (time, healAfter) => {
    expect(readConfig([...needed, '--heal-after', time], {})).toMatchObject({ healAfter });
  });

  it('warns of a flag that overrides another', () => {
    const warnings: string[] = [];
    const args = [...needed, '--data', 'e', '--node', 'node-1', '--cors', '*', '--cors', 'http://a'];
    expect(readConfig(args, {}, (warning) => warnings.push(warning))).toMatchObject({ data: 'e' });
    expect(warnings).toEqual(['--data is given twice, and only the last value is used']);
  });

  it('prefers flags to variables, and variables to the file', () => {
    const file = fileWith(
      'all.yaml',
      `node: node-1\ndata: from-file\nlogFile: from-file\ntopology: ${topology}\nlogLevel: warn\n`,
    );
    const environment = { KV_CONFIG: file, KV_LOG_FILE: 'from-variable', KV_DATA: 'from-variable' };
    expect(readConfig(['--data', 'from-flag'], environment)).toMatchObject({
      topology,
      node: 'node-1',
      logFile: 'from-variable',
      data: 'from-flag',
      logLevel: 'warn',
    });
  });

  it('expands the configDir variable in a file, and leaves other relative paths unchanged', () => {
    const file = fileWith('beside.yaml', 'topology: ${configDir}/topology.json\nnode: node-1\ndata: data\n');
    expect(readConfig(['--config', file], {})).toMatchObject({ topology, data: 'data' });
  });

  it.each(['\r', '\r\n'])('reads a file with the line end %j', (end) => {
    const file = fileWith(
      'ends.yaml',
      ['# a comment', `topology: ${topology}`, 'node: node-1', 'data: d', ''].join(end),
    );
    expect(readConfig(['--config', file], {})).toMatchObject({ node: 'node-1', data: 'd' });
  });

  it('reads a JSON file as well', () => {
    const file = fileWith(
      'all.json',
      JSON.stringify({ topology, node: 'node-1', data: 'd', allowAddress: ['10.0.0.1'], create: true }),
    );
    expect(readConfig(['--config', file], {})).toMatchObject({ create: true, allowAddress: ['10.0.0.1'] });
  });

  it('reads switches and lists from variables', () => {
    const environment = {
      KV_TOPOLOGY: topology,
      KV_NODE: 'node-1',
      KV_DATA: 'd',
      KV_CREATE: 'true',
      KV_ALLOW_ADDRESS: '10.0.0.1',
    };
    expect(readConfig([], environment)).toMatchObject({ create: true, allowAddress: ['10.0.0.1'] });
  });

  it('reports the errors of flags, variables and the file together', () => {
    const file = fileWith('wrong.yaml', 'logLevel: loud\nunknownThing: 1\n');
    const faults = faultsOf(['--config', file, '--frobnicate', '--data'], { KV_CREATE: 'perhaps' });
    expect(faults).toEqual([
      'there is no option "--frobnicate"',
      '--data needs a value',
      '--data (KV_DATA) is required',
      '--create (KV_CREATE) must be true or false, got "perhaps"',
      `logLevel in ${file} must be one of trace, debug, info, warn, error, fatal, silent, got "loud"`,
      'there is no option unknownThing',
      '--topology (KV_TOPOLOGY) is required',
      '--node (KV_NODE) is required',
    ]);
  });

  it('reports malformed addresses and an unreadable topology together with the other errors', () => {
    const args = ['--topology', '/no/such/file', '--node', 'node-1', '--listen', 'somewhere', '--log-level', 'loud'];
    expect(faultsOf([...args, '--allow-address', '10.0.0.0/8,10.0.0.0/33,example'])).toEqual([
      expect.stringMatching(
        /^--topology \(KV_TOPOLOGY\) is not usable: cannot read the topology file \/no\/such\/file: ENOENT/,
      ),
      '--data (KV_DATA) is required',
      '--listen (KV_LISTEN) must have the form host:port or [host]:port, got "somewhere"',
      '--allow-address (KV_ALLOW_ADDRESS) must be an IP address or a CIDR range, got "10.0.0.0/33"',
      '--allow-address (KV_ALLOW_ADDRESS) must be an IP address or a CIDR range, got "example"',
      '--log-level (KV_LOG_LEVEL) must be one of trace, debug, info, warn, error, fatal, silent, got "loud"',
    ]);
  });

  it.each([
    ['listen: 7400', 'must have the form host:port or [host]:port, got 7400'],
    ['logFile: 1', 'must be text, so put it in quotes, got 1'],
    ['logFile:', 'has no value: give it one, or remove its line'],
    ['listen: [a:1, b:2]', 'must be one value of the form HOST:PORT, got a list'],
    ['drain: 10', 'must have a unit: ms, s, m, h or d, got 10'],
    ['autoscaleOutAfter: soon', 'must be a time of at most 1d, such as 60s, got "soon"'],
    ['autoscale: 3', 'must be two numbers of nodes such as 3..6, got 3'],
    ['requestBudget: true', 'must be a number of MiB, got true'],
    ['memoryBudget: 2GB', 'must be a number of MiB, got "2GB"'],
    ['memoryBudget: 8', 'must be at least 16 MiB, got 8'],
    ['weight: 5000', 'must be a number from 0.01 to 1000, or disk, got 5000'],
    ['redisScripts: false', 'must be on or off, got false'],
    ['create: 2', 'must be true or false, got 2'],
    ['cors: [example.com]', 'must be * or an origin such as https://example.com, got "example.com"'],
  ])('names the file and the wrong value of "%s"', (line, fault) => {
    const file = fileWith('value.yaml', line);
    expect(faultsOf([...needed, '--config', file])).toEqual([`${line.split(':')[0]} in ${file} ${fault}`]);
  });

  it('never reports an option with a value as missing, and never shows a message of Zod', () => {
    for (const key of Object.keys(configSchema.shape)) {
      for (const value of [7.5, true, null, [7], { a: 1 }, '?']) {
        const faults = faultsOf(['--config', fileWith('kind.json', JSON.stringify({ [key]: value }))]);
        expect(faults.filter((fault) => fault.startsWith(`${key} in `)).join()).not.toMatch(/required|Invalid|Too /);
      }
    }
  });

  it('suggests the right key if a file uses the name of a flag or variable', () => {
    expect(faultsOf([...needed, '--config', fileWith('names.yaml', 'log-level: info\nKV_DATA: d')])).toEqual([
      'there is no option log-level: in a file, write logLevel',
      'there is no option KV_DATA: in a file, write data',
    ]);
  });

  it('takes a log level in any letter case', () => {
    expect(readConfig(needed, { KV_LOG_LEVEL: 'DEBUG' })).toMatchObject({ logLevel: 'debug' });
  });

  it('reports all schema errors, or all semantic errors, of the topology file', () => {
    const shapeless = fileWith('shapeless.json', '{"clusterId":1,"partitions":"many","members":[]}');
    const form = faultsOf(['--topology', shapeless, '--node', 'node-1', '--data', 'd']).join('\n');
    for (const fault of ['clusterId', 'partitions', 'keyspaces']) expect(form).toContain(`${shapeless}: ${fault}`);
    const absurd = fileWith(
      'absurd.json',
      JSON.stringify({ clusterId: 'c', partitions: 7, members: [member, member], keyspaces: [] }),
    );
    const sense = faultsOf(['--topology', absurd, '--node', 'node-1', '--data', 'd', '--listen', 'x']).join('\n');
    for (const fault of ['power of two', 'two nodes with the id', 'at least one keyspace', '--listen']) {
      expect(sense).toContain(fault);
    }
  });

  it('reports an unknown node name together with the other errors', () => {
    expect(faultsOf(['--topology', topology, '--node', 'node-9', '--listen', 'x'])).toEqual([
      '--data (KV_DATA) is required',
      '--listen (KV_LISTEN) must have the form host:port or [host]:port, got "x"',
      '--node (KV_NODE) names no node of the topology: choose one of node-1',
    ]);
  });

  it('names the file that it could not read', () => {
    expect(faultsOf([...needed, '--config', '/no/such/file.yaml'])[0]).toMatch(
      /^cannot read \/no\/such\/file.yaml: ENOENT/,
    );
    expect(faultsOf([...needed, '--config', fileWith('list.yaml', '- 1\n')])[0]).toMatch(/must hold an object/);
    expect(faultsOf([...needed, '--config', fileWith('bad.yaml', 'a: [1\n')])[0]).toMatch(/^cannot read .*bad.yaml/);
  });

  it('does not take a flag as the value of another flag, unless it follows an equals sign', () => {
    expect(faultsOf([...needed, '--log-file', '--create'])).toEqual(['--log-file needs a value']);
    const args = [...needed, '--log-file=--create', '--insecure=false'];
    expect(readConfig(args, {})).toMatchObject({ logFile: '--create', create: false, insecure: false });
  });

  it('rejects positional arguments and an empty value', () => {
    expect(faultsOf([...needed, 'start'])).toEqual(['there is no option "start"']);
    expect(faultsOf(['--topology=', '--node', 'node-1', '--data', 'd'])).toEqual([
      '--topology (KV_TOPOLOGY) must not be empty, got ""',
    ]);
  });

  it('accepts --join instead of --topology and --node, but not together with --topology', () => {
    expect(readConfig(['--join', '127.0.0.1:7400', '--data', 'd4'], {})).toMatchObject({ join: '127.0.0.1:7400' });
    const both = ['--join', '127.0.0.1:7400', '--data', 'd4', '--topology', topology];
    expect(faultsOf(both)).toEqual(['--join (KV_JOIN) cannot be combined with --topology']);
    expect(faultsOf([...needed, '--address', '127.0.0.1:7400', '--rack', 'a', '--data-centre', 'b'])).toEqual([
      '--rack (KV_RACK) goes with --join',
      '--data-centre (KV_DATA_CENTRE) goes with --join',
    ]);
  });

  it('accepts a number or "disk" as --weight', () => {
    expect(readConfig([...needed, '--weight', '2.5'], {})).toMatchObject({ weight: 2.5 });
    expect(readConfig(needed, { KV_WEIGHT: 'disk' })).toMatchObject({ weight: 'disk' });
    expect(faultsOf([...needed, '--weight', 'heavy'])).toEqual([
      '--weight (KV_WEIGHT) must be a number from 0.01 to 1000, or disk, got "heavy"',
    ]);
  });

  it('returns "help" for --help, even beside invalid flags', () => {
    expect(readConfig(['--nonsense', '--help'], {})).toBe('help');
  });

  it('helpText lists every option with its variable and its default', () => {
    const help = helpText();
    for (const { flag, variable } of optionRows()) {
      expect(help).toContain(flag);
      expect(help).toContain(`[${variable}]`);
    }
    expect(help).toContain('(default info)');
  });

  it('has exactly these options, none of which changes how the cluster decides', () => {
    expect(Object.keys(configSchema.shape).sort()).toEqual([
      'acceptDataLoss',
      'address',
      'allowAddress',
      'autoscale',
      'autoscaleCpu',
      'autoscaleDisk',
      'autoscaleInAfter',
      'autoscaleLatency',
      'autoscaleOperations',
      'autoscaleOutAfter',
      'connectionsPerAddress',
      'cors',
      'create',
      'data',
      'dataCentre',
      'drain',
      'eraseWithin',
      'hangDiskFile',
      'healAfter',
      'insecure',
      'join',
      'listen',
      'logFile',
      'logLevel',
      'memoryBudget',
      'node',
      'nodesOnMachine',
      'rack',
      'redis',
      'redisDatabases',
      'redisScripts',
      'refuseWhenCutOff',
      'replace',
      'requestBudget',
      'restored',
      'scrubInterval',
      'starter',
      'tlsCa',
      'tlsCertificate',
      'tlsKey',
      'topology',
      'watchBudget',
      'weight',
    ]);
  });
});
