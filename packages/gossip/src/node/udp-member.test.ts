/** These tests use real sockets on loopback. Only the test advances the members' clock, so a busy machine makes no member seem down. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { networkInterfaces } from 'node:os';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { type MemberWarning, startMember, type UdpMember, type UdpMemberOptions } from './index.ts';

const secret = 'sixteen bytes or more';
const hasIpv6 = Object.values(networkInterfaces()).some((infos) => infos?.some(({ address }) => address === '::1'));

beforeEach(() => void vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance', 'Date'] }));
afterEach(() => void vi.useRealTimers());

async function start(options: UdpMemberOptions) {
  const member = await startMember(options);
  onTestFinished(() => member.close());
  const events: string[] = [];
  const warnings: MemberWarning[] = [];
  member.on('up', ({ id }) => events.push(`up ${id}`));
  member.on('down', ({ id }, reason) => events.push(`${reason} ${id}`));
  member.on('update', ({ id, metadata }) => events.push(`update ${id} ${JSON.stringify(metadata)}`));
  member.on('warning', (warning) => warnings.push(warning));
  return Object.assign(member, { events, warnings, port: Number(member.address.split(':').at(-1)) });
}

/** Moves the clock until the condition holds, and lets the datagrams arrive after each tick. */
async function until(holds: () => unknown): Promise<void> {
  while (!holds()) {
    vi.advanceTimersByTime(200);
    await new Promise((resolve) => setTimeout(resolve, 1));
    for (let turn = 0; turn < 10; turn += 1) await new Promise(setImmediate);
  }
}

function pass(seconds: number): Promise<void> {
  const end = performance.now() + 1000 * seconds;
  return until(() => performance.now() >= end);
}

function met(...members: UdpMember[]): Promise<void> {
  const seenBy = (member: UdpMember) => member.members().map(({ address }) => address);
  return until(() => members.every((member) => members.every(({ address }) => seenBy(member).includes(address))));
}

async function leave(member: UdpMember): Promise<void> {
  const left = member[Symbol.asyncDispose]();
  await until(() => member.members().length === 0);
  await left;
}

async function pair(options: UdpMemberOptions = {}) {
  const a = await start({ id: 'a', ...options });
  const b = await start({ id: 'b', seeds: [a.address], ...options });
  await met(a, b);
  return { a, b };
}

async function openSocket() {
  const socket = createSocket('udp4');
  onTestFinished(() => void socket.close());
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  return Object.assign(socket, { endpoint: `127.0.0.1:${socket.address().port}` });
}

describe('a member over UDP', () => {
  it('listens on loopback, and has its address as its id', async () => {
    const member = await start({});
    const { address } = member;
    expect(address).toMatch(/^127\.0\.0\.1:\d+$/);
    expect(member.members()).toEqual([{ id: address, address, metadata: undefined }]);
  });

  it('spreads its metadata, and every change made with setMetadata()', async () => {
    const { a, b } = await pair({ metadata: { role: 'web server' }, secret });
    expect(a.members()[1]).toEqual({ id: 'b', address: b.address, metadata: { role: 'web server' } });
    expect(() => b.setMetadata('x'.repeat(199))).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' }));
    b.setMetadata([1]);
    await until(() => a.events.length === 2);
    expect(a.events).toEqual(['up b', 'update b [1]']);
  });

  it('reports a peer as left, failed or restarted, and as up each time the peer returns on another port', async () => {
    const { a, b } = await pair();
    const again = async () => {
      const member = await start({ id: 'b', seeds: [a.address] });
      await met(a, member);
      return member;
    };
    await leave(b);
    await (await again()).close();
    await pass(80);
    await (await again()).close();
    await again();
    await until(() => a.events.length === 7);
    expect(a.events).toEqual(['up b', 'left b', 'up b', 'failed b', 'up b', 'restarted b', 'up b']);
    expect(a.warnings).toEqual([]);
  });

  it.each([
    ['crashed', 0],
    ['crashed', 80],
    ['left', 0],
    ['left', 80],
  ])('rejoins although its clock went back, after it %s %i seconds ago', async (how, seconds) => {
    const { a, b } = await pair();
    await (how === 'left' ? leave(b) : b.close());
    await pass(seconds);
    vi.setSystemTime(Date.now() - 86_400_000);
    const again = await start({ id: 'b', seeds: [a.address], metadata: 'again' });
    await until(() => a.members()[1]?.metadata === 'again' && again.members().length === 2);
    expect([again.events, again.warnings]).toEqual([['up a'], []]);
  });

  it('stops with ID_CONFLICT if a later process runs with its id', async () => {
    const { a, b } = await pair();
    const closed = once(b, 'close');
    const rival = await start({ id: 'b', seeds: [a.address] });
    await until(() => b.members().length === 0);
    expect(await closed).toMatchObject([{ code: 'ID_CONFLICT' }]);
    expect(b.warnings.at(-1)?.code).toBe('id-conflict');
    await met(a, rival);
  });

  it('warns once while its seeds are down, and joins when one starts', async () => {
    const first = await start({ id: 'a' });
    await first.close();
    const b = await start({ id: 'b', seeds: [first.address] });
    await pass(25);
    expect(b.warnings).toEqual([{ code: 'seeds-silent', message: expect.stringContaining(first.address) as string }]);
    await met(b, await start({ id: 'a', port: first.port }));
  });

  it('joins through a seed given by host name, and may be its own seed', async () => {
    const first = await start({});
    await first.close();
    const { port } = first;
    const seeds = [`localhost:${port}`];
    const [a, b] = [await start({ id: 'a', host: 'localhost', port, seeds }), await start({ id: 'b', seeds })];
    await met(a, b);
    await pass(12);
    expect([...a.warnings, ...b.warnings]).toEqual([]);
  });

  it.runIf(hasIpv6)('gossips over IPv6 (needs IPv6 on loopback)', async () => {
    const { a, b } = await pair({ host: '::1' });
    expect(a.members()[1]?.address).toBe(`[::1]:${b.port}`);
  });

  it('announces the address in the option advertise', async () => {
    expect((await start({ advertise: '127.0.0.1:9' })).address).toBe('127.0.0.1:9');
    await pair({ advertise: 'localhost' });
  });

  // The resolver reads 127.1 as 127.0.0.1 without asking DNS.
  it.each(['host', 'advertise'])('warns if the name in %s leads to a loopback address', async (option) => {
    const member = await startMember({ [option]: '127.1' });
    const warning = await new Promise((resolve) => member.once('warning', resolve)).finally(() => member.close());
    const message = expect.stringMatching(/127.1 resolves to 127.0.0.1.*advertise/) as string;
    expect(warning).toEqual({ code: 'loopback-address', message });
  });

  it('sends no datagram above 1,400 bytes in a cluster of 30 members with the largest metadata', {
    tags: 'thorough',
  }, async () => {
    const send = vi.spyOn(Object.getPrototypeOf(await openSocket()) as { send(bytes: Buffer): void }, 'send');
    const options = { secret, metadata: '"'.repeat(99) };
    const members = [await start(options)];
    while (members.length < 30) members.push(await start({ ...options, seeds: [members[0]!.address] }));
    await met(...members);
    expect(Math.max(...send.mock.calls.map(([bytes]) => bytes.length))).toBeLessThanOrEqual(1400);
    expect(members.flatMap(({ warnings }) => warnings.filter(({ code }) => code === 'oversized'))).toEqual([]);
  });

  it('can be closed from a listener and closed twice, and leaves no timer behind', async () => {
    const a = await start({ id: 'a' });
    a.on('up', () => void a.close());
    const b = await start({ id: 'b', seeds: [a.address] });
    await until(() => a.members().length === 0);
    await Promise.all([a.leave(), a.close(), b.close()]);
    expect(vi.getTimerCount()).toBe(0);
  });
});

describe('a datagram that a member refuses', () => {
  const envelope = (message: unknown, from: unknown = 'x') => JSON.stringify({ from, run: 'r', sequence: 1, message });
  const tell = (state: unknown) => ({ type: 'gossip-ack2', clusterId: 'default', suspects: [], states: [state] });
  const state = { id: 'x', generation: 1, heartbeat: 1, status: 'normal', address: '127.0.0.1:9' };

  it('emits a warning that names the sender, and changes nothing', async () => {
    const [a, socket] = [await start({ id: 'a' }), await openSocket()];
    const cases = [
      ...['', 'null', '{', '[]', '['.repeat(8000)].map((text) => [text, 'malformed']),
      ...[undefined, null, 7, tell(null)].map((message) => [envelope(message), 'malformed']),
      ...['x', 'name:1', '127.0.0.1:0', '127.0.0.1:9 {'].map((address) => [
        envelope(tell({ ...state, address })),
        'malformed',
      ]),
      [envelope(tell(state), {}), 'malformed'],
      [envelope(tell(state), 'a'), 'own-id'],
      [envelope({ ...tell(state), clusterId: 'other' }), 'foreign-cluster'],
      [envelope(tell({ ...state, id: 'a', generation: 2 ** 53 - 1 })), 'generation-jump'],
    ];
    for (const [text = '', code] of cases) {
      socket.send(text, a.port, '127.0.0.1');
      expect(await once(a, 'warning')).toEqual([{ code, message: expect.stringContaining(socket.endpoint) as string }]);
    }
    expect(a.members()).toHaveLength(1);
  });

  it.each([
    [secret, undefined, 'it is not encrypted'],
    [undefined, secret, 'this member has no secret'],
    [secret, `another ${secret}`, 'it was encrypted with another secret'],
  ])('is reported as unauthenticated if the secrets differ: %s and %s', async (ours, theirs, reason) => {
    const a = await start({ secret: ours });
    const b = await start({ secret: theirs, seeds: [a.address] });
    await until(() => a.warnings.length >= 3);
    expect(a.warnings[0]).toEqual({ code: 'unauthenticated', message: expect.stringContaining(reason) as string });
    expect([...a.events, ...b.events]).toEqual([]);
  });

  it('is reported as replayed if the same datagram arrived before', async () => {
    const [a, socket] = [await start({ secret }), await openSocket()];
    socket.once('message', (datagram) => [1, 2].forEach(() => socket.send(datagram, a.port, '127.0.0.1')));
    await start({ secret, seeds: [socket.endpoint] });
    await until(() => a.warnings.length > 0);
    expect(a.warnings[0]?.code).toBe('replayed');
  });

  it('causes one process warning per code if the member has no warning listener', async () => {
    const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const [a, socket] = [(await start({})).removeAllListeners('warning'), await openSocket()];
    for (const text of ['one', 'two', '\x01']) socket.send(text, a.port, '127.0.0.1');
    await until(() => emitWarning.mock.calls.length >= 2);
    expect(emitWarning.mock.calls.map(([, options]) => options)).toMatchObject([
      { code: 'malformed' },
      { code: 'unauthenticated' },
    ]);
  });
});

describe('startMember', () => {
  it.each<[object, string]>([
    [{ id: '' }, 'option id must be'],
    [{ port: '7946' }, 'option port must be an integer from 0 to 65535, got "7946"'],
    [{ seeds: '127.0.0.1:1' }, 'option seeds must be an array'],
    [{ seeds: ['127.0.0.1'] }, 'option seeds must be host:port'],
    [{ seeds: ['[::1]:1'] }, 'the seed [::1]:1 cannot be reached: it is an IPv6 address'],
    [{ advertise: '0.0.0.0' }, 'option advertise must be'],
    [{ advertise: '::1' }, 'option advertise must have an IPv4 address'],
    [{ metadata: 'é'.repeat(100) }, 'metadata must have at most 200 bytes as JSON, got 202'],
    [{ metadata: 1n }, 'metadata must be serializable as JSON'],
    [{ host: '0.0.0.0', advertise: '127.0.0.1', secret: undefined }, 'option secret must be set'],
    [{ host: '::', advertise: '::1' }, 'or pass secret: false'],
    [{ secret: '' }, 'at least 16 bytes'],
    [{ secrets: secret }, 'option secrets is unknown: the name must be one of id, host'],
    [{ heartbeatIntervalMs: Number.NaN }, 'option heartbeatIntervalMs must be'],
  ])('refuses %o', async (options, message) => {
    const error = { code: 'INVALID_OPTION', message: expect.stringContaining(message) as string };
    await expect(startMember(options)).rejects.toMatchObject(error);
  });

  it('starts on all interfaces with secret: false, and admits a member without a secret', async () => {
    const open = await start({ host: '0.0.0.0', advertise: '127.0.0.1', secret: false });
    await met(open, await start({ seeds: [open.address] }));
    expect(open.members()).toHaveLength(2);
  });

  it('rejects with LISTEN_FAILED if the port is in use', async () => {
    const { port, address } = await start({});
    await expect(startMember({ port })).rejects.toMatchObject({
      code: 'LISTEN_FAILED',
      message: `cannot listen on UDP ${address}: the port is in use`,
      cause: { code: 'EADDRINUSE' },
    });
  });
});
