/** The provider with real shell commands. The test simulates the cluster and the clock. */
// @module-tag thorough
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { ClusterFolder } from '../certificates/cluster-folder.ts';
import { readInvitation } from '../certificates/invitation.ts';
import { useFolder } from '../testing/backup-setup.ts';
import { init, scale } from '../testing/commands.ts';
import { CommandProvider } from './command-provider.ts';
import type { Awaited, Member } from './follow-cluster.ts';
import { ServerList } from './server-list.ts';

const timeoutMs = 60_000;
const patiently = { interval: 20 };
/** Each server prints its own address, and saves its environment and its input. */
const starts = 'echo "$SERVER_NAME.test"; env > $SERVER_NAME.env; cat > new-$$; mv new-$$ $SERVER_NAME.invitation';
const stops = 'echo $SERVER_NAME >> stopped';
const hangs = 'sleep 600 & echo $! > new; mv new child; wait';

const root = useFolder();
let folder: string;
let servers: ServerList;
let provider: CommandProvider;
let members: Member[];
let [wanted, epoch, now] = [0, 0, 0];
let said: string[];
let left: string[];
let dataCentres: string[] | undefined;
let neededRacks: string[];
let awaited: Awaited[];

beforeEach(async () => {
  folder = join(root, 'kv-cluster');
  await init(['one.test@a', 'two.test@b', 'three.test@c', '--out', folder]);
  members = ClusterFolder.open(folder).members.map((member) => ({ ...member, state: 'alive' }));
  [wanted, epoch, now, said, left] = [4, 1, 0, [], []];
  [dataCentres, neededRacks, awaited] = [undefined, [], []];
  servers = await ServerList.open(folder);
});
afterEach(async () => {
  await provider[Symbol.asyncDispose]();
  await servers[Symbol.asyncDispose]();
});

function open(start: string, stop = stops): void {
  const commands = { start: `cd ${root}; ${start}`, stop: `cd ${root}; ${stop}` };
  provider = new CommandProvider({
    ...commands,
    timeoutMs,
    folder,
    servers,
    say: (text) => said.push(text),
    now: () => now,
  });
}

async function poll(times = 1): Promise<void> {
  const scaling = {
    members: members.length,
    wanted,
    decision: { acts: true, because: 'load', racks: neededRacks, ...(dataCentres && { dataCentres }) },
  };
  const leave = async (name: string) => void left.push(name);
  for (let count = 0; count < times; count += 1)
    await provider.follow({ clusterId: '', epoch, members, scaling, healing: { awaited } }, leave);
}

const names = () => servers.all.map(({ name }) => name);
/** Waits until the file has content, because a shell creates a file before it writes to it. */
const written = (file: string) =>
  vi.waitUntil(() => existsSync(join(root, file)) && readFileSync(join(root, file), 'utf8').trim(), patiently);
const saying = (text: string) => vi.waitFor(() => expect(said.join('\n')).toContain(text), patiently);

async function joins(name: string): Promise<void> {
  const { joining } = readInvitation(await written(`${name}.invitation`));
  members.push({ ...joining!, state: 'alive' });
  epoch += 1;
}

function goes(name: string): void {
  members = members.filter((member) => member.name !== name);
  epoch += 1;
}

/** Counts a zombie as ended: a killed process may stay a zombie on a system that does not reap orphans. */
function isRunning(pid: string): boolean {
  try {
    process.kill(Number(pid), 0);
    return !existsSync('/proc') || !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

it('kv scale stops a removed server that may have the only copy of writes only once the cluster stops waiting for it', async () => {
  open(starts);
  wanted = 5;
  await poll();
  const [atRisk = '', harmless = ''] = names();
  for (const name of names()) await joins(name);
  await poll();
  for (const name of names()) goes(name);
  wanted = 3;
  awaited = names().map((name) => ({ name, id: `id-of-${name}`, atRisk: name === atRisk }));
  await poll(3);
  await saying(`${harmless} is stopped`);
  expect(await written('stopped')).toBe(harmless);
  awaited = [];
  await poll(2);
  await saying(`${atRisk} is stopped`);
});

it('kv scale starts a new server in the rack of a leaving server', async () => {
  members = members.map((member) => (member.rack === 'c' ? { ...member, change: 'leaving' } : member));
  open(starts);
  await poll();
  expect(servers.all).toMatchObject([{ rack: 'c' }]);
});

it('kv scale starts and removes servers only in the data centres that the cluster names', async () => {
  members = members.map((member, index) => ({ ...member, dataCentre: index === 0 ? 'berlin' : 'paris' }));
  open(starts);
  dataCentres = ['paris'];
  await poll();
  const [name = ''] = names();
  await joins(name);
  expect(members.at(-1)).toMatchObject({ dataCentre: 'paris', rack: 'b' });
  [wanted, dataCentres] = [3, ['berlin']];
  await expect(poll()).rejects.toThrow('the cluster wants fewer nodes in berlin');
  dataCentres = ['berlin', 'paris'];
  await poll();
  expect(left).toEqual([name]);
});

it('kv scale starts the missing servers in the emptiest racks, and stops a server only after it has left', async () => {
  open(starts);
  wanted = 5;
  await poll(3);
  const [first = '', second = ''] = names();
  expect(names()).toHaveLength(2);
  for (const name of names()) await joins(name);
  expect(members.slice(3)).toMatchObject([
    { name: first, address: `${first}.test:7400`, rack: 'a' },
    { name: second, rack: 'b' },
  ]);
  expect((await written(`${first}.env`)) + said.join()).not.toContain('kvi1.');
  expect(ClusterFolder.open(folder).members).toHaveLength(5);

  wanted = 4;
  now += 2 * timeoutMs;
  await poll();
  expect(left).toEqual([second]);
  // This node has not heard of the join yet.
  await provider.follow(
    { clusterId: '', epoch: 1, members: members.slice(0, 3), scaling: { members: 3, wanted: 3 } },
    vi.fn(),
  );
  await poll(2);
  expect(existsSync(join(root, 'stopped'))).toBe(false);
  goes(second);
  await poll(2);
  await saying(`${second} is stopped`);
  expect([await written('stopped'), names()]).toEqual([second, [first]]);
  expect(ClusterFolder.open(folder).members).toHaveLength(4);
  expect(existsSync(join(folder, `${second}.invitation`))).toBe(false);
});

it.each([
  ['exit 3', 'the start command ended with status 3'],
  ['true', 'the start command ended before it read the invitation'],
  ['echo Creating a server; cat', 'must first print HOST[:PORT], but printed "Creating a server"'],
  ['echo one.test; cat', 'one has the address one.test:7400 already'],
])(
  'after the failed start command `%s`, kv scale stops the server, and starts another after a pause',
  async (start, failure) => {
    open(start);
    await poll();
    const [name] = names();
    await saying(failure);
    await poll(2);
    await saying(`${name} is stopped`);
    await poll();
    expect(names()).toEqual([]);
    now += 10_000;
    await poll();
    expect(names()).toHaveLength(1);
  },
);

it.each([
  ['tries another rack after two starts have failed in one', [], ['c', 'c', 'a']],
  ['keeps trying the rack that the load needs', ['c'], ['c', 'c', 'c']],
])('kv scale %s', async (_, needed, expected) => {
  members.push(
    ...members.slice(0, 2).map((each) => ({ ...each, name: `${each.name}-2`, address: `2.${each.address}` })),
  );
  [wanted, neededRacks] = [6, needed];
  open('exit 3');
  const racks = [];
  for (let attempt = 0; attempt < 3; attempt += 1) {
    await poll();
    const { name, rack } = servers.all[0]!;
    racks.push(rack);
    await saying(`${name} has failed`);
    await poll(2);
    await saying(`${name} is stopped`);
    now += 60_000;
  }
  expect(racks).toEqual(expected);
});

it('kv scale ends a start command that hangs, with its children', async () => {
  open(hangs);
  await poll();
  const child = await written('child');
  now += timeoutMs;
  await poll(2);
  await saying('has failed: it has not joined after 1m');
  await saying('is stopped');
  await vi.waitFor(() => expect(isRunning(child)).toBe(false), patiently);
});

it('kv scale keeps a server that has joined, although its start command failed', async () => {
  open(`${starts}; exit 1`);
  await poll();
  await saying('ended with status 1');
  await joins(names()[0]!);
  await poll(3);
  expect(servers.all).toEqual([expect.not.objectContaining({ failure: expect.anything() as unknown })]);
  expect(said.at(-1)).toContain('has joined');
});

it('kv scale repeats a stop command that fails or hangs, and starts nothing meanwhile', async () => {
  open('exit 1', `[ -e failed ] || { touch failed; exit 2; }; [ -e child ] || { ${hangs}; }; ${stops}`);
  await poll();
  const [name] = names();
  await saying('has failed');
  await poll(2);
  await saying('ended with status 2, and will run again');
  now += 10_000;
  await poll(2);
  await written('child');
  now += timeoutMs;
  await poll();
  await saying('did not end in time, and will run again');
  expect(names()).toEqual([name]);
  now += 20_000;
  await poll(2);
  await saying(`${name} is stopped`);
});

it('a restarted kv scale waits for a server that got its invitation, and stops a server that got none', async () => {
  open(`if mkdir first 2>/dev/null; then ${starts}; else ${hangs}; fi`);
  wanted = 5;
  await poll();
  await written('child');
  const invited = await vi.waitFor(() => servers.all.find(({ address }) => address)!.name, patiently);
  const other = names().find((name) => name !== invited);
  await provider[Symbol.asyncDispose]();
  await servers[Symbol.asyncDispose]();
  expect(said.at(-1)).toContain('run kv scale again');

  servers = await ServerList.open(folder);
  open(starts);
  wanted = 4;
  await poll(2);
  await saying(`${other} is stopped`);
  await poll();
  expect(names()).toEqual([invited]);
  await joins(invited);
  await poll();
  expect(said.at(-1)).toBe(`${invited} has joined`);
});

it('kv scale removes only servers that it has started, and refuses to run twice for one directory', async () => {
  open(starts);
  wanted = 2;
  await expect(poll()).rejects.toThrow('removes only servers that it has started');
  await expect(scale(['--start', 'true', '--stop', 'true', '--ca', folder])).rejects.toThrow(
    'another kv scale is running',
  );
  await expect(scale(['--start', 'true'])).rejects.toThrow('--start COMMAND --stop COMMAND');
});

it('kv scale stops a removed server only when its replicas are restored', async () => {
  open(starts);
  wanted = 4;
  await poll(2);
  const [name = ''] = names();
  await joins(name);
  await poll();
  wanted = 3;
  goes(name);
  const restoring = { clusterId: '', epoch: 1000, members, isMoving: true, scaling: { members: 3, wanted } };
  for (let polls = 0; polls < 3; polls++) await provider.follow(restoring, vi.fn());
  // The stop command runs in the background, and needs a few milliseconds.
  await new Promise((resolve) => setTimeout(resolve, 200));
  expect(existsSync(join(root, 'stopped'))).toBe(false);
  await poll(2);
  expect(await written('stopped')).toBe(name);
});

describe('the address of a removed server', () => {
  const sameAddress = starts.replace('$SERVER_NAME.test', 'reused.test');
  const noteAddress = 'echo "[$SERVER_ADDRESS]" >> new-stop; mv new-stop stopped';

  /** Returns the name of a server that has joined and is removed. The cluster wants no other one yet. */
  async function removed(stop: string): Promise<string> {
    open(sameAddress, stop);
    await poll();
    const [name = ''] = names();
    await joins(name);
    await poll();
    goes(name);
    wanted = 3;
    return name;
  }

  async function invitesHeir(): Promise<string> {
    wanted = 4;
    await poll();
    const heir = names().at(-1)!;
    await written(`${heir}.invitation`);
    return heir;
  }

  it('is passed to the stop command while no other server has it', async () => {
    await removed(noteAddress);
    await poll(2);
    expect(await written('stopped')).toBe('[reused.test:7400]');
  });

  it.each([
    ['a server that is invited', invitesHeir],
    ['a server that has joined', async () => joins(await invitesHeir())],
    [
      'a member that was added by hand, even if that has left again',
      async () => {
        members.push({ id: 'id', name: 'by-hand', address: 'reused.test:7400', state: 'alive' });
        wanted = 4;
        await poll();
        goes('by-hand');
        wanted = 3;
      },
    ],
  ])('is not passed to a repeated stop command after it went to %s', async (_, reuse) => {
    const name = await removed(`[ -e failed ] || { touch failed; exit 2; }; ${noteAddress}`);
    await poll(2);
    await saying('will run again');
    await reuse();
    now += 10_000;
    await poll(2);
    await saying(`${name} is stopped`);
    expect(await written('stopped')).toBe('[]');
  });

  it('is given to the next server only after kv scale has ended the running stop command', async () => {
    const name = await removed(`[ -e child ] || { echo $$ > shell; ${hangs}; }; ${noteAddress}`);
    await poll(2);
    await written('child');
    await invitesHeir();
    expect(isRunning(await written('shell'))).toBe(false);
    await poll(2);
    await saying(`${name} is stopped`);
    expect(await written('stopped')).toBe('[]');
  });
});

it('follows the renaming of a rack, also with a server that has yet to join', async () => {
  open(starts);
  await poll();
  const [first = ''] = names();
  await written(`${first}.invitation`);
  members = members.map((member) => ({ ...member, rack: `zone-${member.rack}` }));
  wanted = 7;
  await poll();
  expect(servers.all.map(({ rack }) => rack)).toEqual(['zone-a', 'zone-b', 'zone-c', 'zone-a']);
  await joins(first);
  members = members.map((member) => ({ ...member, rack: 'one' }));
  await poll();
  expect(servers.all.map(({ rack }) => rack)).toEqual(['one', 'one', 'one', 'one']);
});
