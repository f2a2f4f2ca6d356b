import type { NetworkInterfaceInfo } from 'node:os';
import { describe, expect, it, vi } from 'vitest';
import { isMachineName, obstacleBetween, onlyOuterAddress, parseEndpoint, reachableAddress } from './addresses.ts';
import { SeedAddresses } from './seed-addresses.ts';

describe('parseEndpoint', () => {
  it.each([
    ['10.0.0.1:80', undefined, { host: '10.0.0.1', port: 80 }],
    ['[fd00::1]:80', undefined, { host: 'fd00::1', port: 80 }],
    ['web-0.web:65535', undefined, { host: 'web-0.web', port: 65_535 }],
    ['fd00::1', 7, { host: 'fd00::1', port: 7 }],
    ['web', 7, { host: 'web', port: 7 }],
  ])('reads %s', (text, port, expected) => expect(parseEndpoint(text, port)).toEqual(expected));

  it.each(['', 'web', 'web:0', 'web:65536', 'fd00::1:80', '[web]:80', 'udp://web:80', 80])('refuses %j', (text) => {
    expect(parseEndpoint(text)).toBeUndefined();
  });
});

it('obstacleBetween() allows only the same IP family, and from a loopback address only loopback addresses', () => {
  expect(obstacleBetween('0.0.0.0', '10.0.0.1')).toBeUndefined();
  expect(obstacleBetween('127.0.0.1', '127.0.0.2')).toBeUndefined();
  expect(obstacleBetween('127.0.0.1', '10.0.0.1')).toContain('set the option host');
  expect(obstacleBetween('::1', 'fd00::1')).toContain('set the option host');
  expect(obstacleBetween('::', '10.0.0.1')).toContain('IPv4');
});

describe('a member that listens on all interfaces', () => {
  const machine = (...outer: string[]) => ({
    lo: [{ address: '127.0.0.1', internal: true } as NetworkInterfaceInfo],
    eth0: outer.map((address) => ({ address, internal: false }) as NetworkInterfaceInfo),
  });

  it('announces the only external address of its IP family', () => {
    const interfaces = machine('10.0.0.5', '169.254.0.9', 'fe80::1', 'fd00::5');
    expect([4, 6].map((family) => onlyOuterAddress(interfaces, family))).toEqual(['10.0.0.5', 'fd00::5']);
  });

  it.each([
    [['127.0.1.1'], ['10.0.0.5'], '10.0.0.5'],
    [['127.0.1.1', '10.0.0.5'], ['172.17.0.1', '10.0.0.5'], '10.0.0.5'],
    [['192.0.2.1'], ['10.0.0.5'], '192.0.2.1'],
    [['127.0.1.1'], ['172.17.0.1', '10.0.0.5'], '127.0.1.1'],
    [['127.0.1.1'], [], '127.0.1.1'],
  ])('if its name resolves to %j and its interfaces are %j, announces %s', (found, outer, announced) => {
    expect(reachableAddress(found, '0.0.0.0', () => machine(...outer))).toBe(announced);
  });

  it("skips a seed whose name resolves to loopback at the member's own port", async () => {
    const lookUp = () => Promise.resolve(['127.0.1.1']);
    const parts = { ownIp: '0.0.0.0', ownPort: 1, lookUp, onChange: vi.fn(), onFailure: vi.fn() };
    const seeds = new SeedAddresses([parseEndpoint('web:1')!, parseEndpoint('web:2')!], parts);
    await seeds.refresh();
    expect(seeds.all).toEqual(['127.0.1.1:2']);
    expect(parts.onFailure).not.toHaveBeenCalled();
  });

  it('throws if the machine has several external addresses, or no external address', () => {
    expect(() => onlyOuterAddress(machine('10.0.0.5', '172.17.0.1'), 4)).toThrow(/advertise.*10.0.0.5, 172.17.0.1/);
    expect(() => onlyOuterAddress(machine(), 4)).toThrow('no external IPv4 address');
  });
});

it('reachableAddress() prefers the external address that the member listens on to a name that resolves to loopback', () => {
  expect(reachableAddress(['127.0.1.1'], '10.0.0.5', () => ({}))).toBe('10.0.0.5');
});

it('isMachineName() is false for localhost and for IP addresses', () => {
  expect(['web1', 'localhost', 'a.localhost', '127.0.1.1', '::1'].filter(isMachineName)).toEqual(['web1']);
});

it('SeedAddresses uses the latest addresses of a seed name, and keeps them while lookups fail', async () => {
  const lookUp = vi.fn<() => Promise<string[]>>();
  const parts = { ownIp: '127.0.0.1', ownPort: 1, lookUp, onChange: vi.fn(), onFailure: vi.fn() };
  const seeds = new SeedAddresses([parseEndpoint('web:1')!, parseEndpoint('127.0.0.9:2')!], parts);
  const after = async (answer: Promise<string[]>) => {
    lookUp.mockReturnValueOnce(answer);
    await Promise.all([seeds.refresh(), seeds.refresh()]);
    return seeds.all.join(' ');
  };
  expect(await after(Promise.resolve(['10.0.0.1']))).toBe('127.0.0.9:2');
  expect(await after(Promise.resolve(['127.0.0.2', '127.0.0.3']))).toBe('127.0.0.2:1 127.0.0.3:1 127.0.0.9:2');
  expect(await after(Promise.resolve(['127.0.0.4']))).toBe('127.0.0.4:1 127.0.0.9:2');
  expect(await after(Promise.reject(new Error('ENOTFOUND')))).toBe('127.0.0.4:1 127.0.0.9:2');
  expect(parts.onChange).toHaveBeenCalledTimes(2);
  expect(parts.onFailure.mock.calls).toEqual([
    [expect.stringContaining('set the option host')],
    ['the seed web:1 cannot be reached: ENOTFOUND'],
  ]);
});
