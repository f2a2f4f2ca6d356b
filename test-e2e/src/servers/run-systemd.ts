/**
 * An operator follows docs/operations/systemd.md on three servers: once from the beginning, and once from the last release. Then the
 * operator follows docs/operations/all-cores.md.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { until, write } from '../kubernetes/cluster/processes.ts';
import { lastRelease, unpackRelease } from '../upgrade/release.ts';
import { debianLayer, nodeLayer } from './layers.ts';
import type { Machine } from './machine.ts';
import { blockOf, releasedFile } from './manual.ts';
import { addresses, type Site, say } from './site.ts';

type Servers = readonly [Machine, Machine, Machine];

const installed = '/usr/local/lib/node_modules/kv';
/** Stands for the device: mounts wait until `/run/disk` exists, and fail unless it says `works`. */
const diskUnit = `[Unit]
DefaultDependencies=no
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'until [ -s /run/disk ]; do sleep 0.2; done; grep works /run/disk'
`;

/** Reads and writes 100 strong keys in rounds, until `/run/enough` exists. A call that fails ends it. */
const load = `import { existsSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { connect, fromEnv } from 'kv';
const [KV_CA, KV_CLIENT_CERTIFICATE, KV_CLIENT_KEY] = ['ca.pem', 'admin.pem', 'admin.key'].map((file) => '/shared/kv-cluster/' + file);
const client = await connect(fromEnv({ KV_URL: 'kvs://${addresses.join()}', KV_CA, KV_CLIENT_CERTIFICATE, KV_CLIENT_KEY }));
const orders = client.keyspace('orders');
let calls = 0;
do {
  for (let key = 0; key < 100; key += 1, calls += 2) {
    await orders.set('order-' + key, calls);
    if ((await orders.get('order-' + key)) !== calls) throw new Error('a write is lost');
    await setTimeout(50);
  }
} while (!existsSync('/run/enough'));
console.log(calls + ' calls, and none failed');
await client.close();
`;

export async function runSystemd(site: Site, suite: string): Promise<void> {
  say(`Debian ${suite} and the package are prepared`);
  const system = await debianLayer(site.downloads, 'server', suite);
  const layers = [await nodeLayer(join(site.folder, 'node')), await site.pack(), system];
  await unpackRelease(lastRelease.version, site.shared);
  await write(join(site.shared, 'released.service'), await releasedFile('deploy/systemd/kv.service'));
  await write(join(site.shared, 'disk.service'), diskUnit);
  await write(join(site.shared, 'load.mjs'), load);
  for (const story of [toThreeNodesEach, fromBeginning, fromLastRelease]) {
    const servers: Machine[] = [];
    for (const address of addresses) {
      const server = await site.boot({ address, layers, init: 'systemd' });
      // A hardened server has this mask.
      await server.type(`umask 077\n${blockOf('systemd', 'npm install')}`);
      await server.type('cp disk.service /etc/systemd/system; echo works > /run/disk');
      servers.push(server);
    }
    await servers[0]?.type('rm -rf kv-cluster');
    await story(servers as unknown as Servers);
    await site.switchOff();
  }
}

async function toThreeNodesEach(servers: Servers): Promise<void> {
  const [first, second, third] = servers;
  say('three servers with one node each get three nodes each, under load; two of the servers have a data disk');
  await first.type(`kv init ${addresses.join(' ')}`);
  await first.type(mountDisk('/var/lib/kv'));
  await second.type(`${mountDisk('/var/lib/private/kv')}\nln -s private/kv /var/lib/kv`);
  for (const [index, server] of servers.entries()) await server.type(enableService(index));
  await untilServing(servers);
  await first.type('kv put order kept; kv keyspace create orders --mode strong');
  await third.type(`cp load.mjs ${installed}; systemd-run --unit=load --remain-after-exit node ${installed}/load.mjs`);
  for (const server of servers) {
    const steps = await first.type(
      blockOf('all-cores', 'kv invite').replace(/10\S+ --per-machine \d+/, `${server.address} --per-machine 3`),
    );
    await server.type(`cd kv-cluster\n${linesOf(steps, /^(sudo|printf) .*/gm)}`);
    await first.type(linesOf(steps, /^kv .*/gm));
    assert.match(await server.type('systemctl show -P Environment kv'), /KV_NODES_ON_MACHINE=3/);
  }

  say('the new nodes use the data disks');
  for (const server of [first, second])
    assert.equal(await server.type('ls /disk/nodes/*/.data/store/identity.json | wc -l').then(Number), 2);
  await third.type('test ! -e /var/lib/kv/nodes');

  say('each server gets new certificates');
  for (const server of servers) {
    const certificates = 'sha256sum /var/lib/kv*/.data/security/certificate.pem';
    const before = (await server.type(certificates)).trim().split('\n');
    await server.type(`cd kv-cluster\n${linesOf(await first.type(`kv invite ${server.address}`), /^sudo .*/gm)}`);
    for (const port of [7400, 7401, 7402])
      await first.type(`kv ready ${server.address}:${port} --caught-up --healthy --wait 4m`);
    const after = await server.type(certificates);
    assert.deepEqual([before.length, before.filter((line) => after.includes(line))], [3, []]);
  }
  await third.type(
    'touch /run/enough; until [ "$(systemctl show -P SubState load)" != running ]; do sleep 0.2; done; journalctl --sync',
  );
  const report = await third.type('journalctl --unit load --output cat');
  assert.match(report, /^\d+ calls, and none failed$/m);
  say(linesOf(report, /^\d+ calls.*/gm));
  assert.match(await first.type('kv status --check'), /^any rack can fail, and requests still succeed$/m);

  say('one server is lost, and all strong keys can still be read and written');
  await second[Symbol.asyncDispose]();
  assert.match(await third.type(`node ${installed}/load.mjs`), /^\d+ calls, and none failed$/m);
  await first.type('kv keyspace create later');
}

/** Returns the lines of a command's output that match. */
function linesOf(printed: string, pattern: RegExp): string {
  return (printed.match(pattern) ?? assert.fail(`no line matches ${pattern}:\n${printed}`)).join('\n');
}

async function fromBeginning(servers: Servers): Promise<void> {
  const [first, second, third] = servers;
  say('each node starts on its disk, without waiting for the next one; the third is an instance of kv@');
  await first.type(`kv init ${addresses.join(' ')}`);
  for (const [index, server] of [first, second].entries()) {
    await server.type(`${mountDisk('/var/lib/kv')}\n${enableService(index)}`);
  }
  await third.type(`${mountDisk('/var/lib/kv-node-3')}
    install -D --mode=600 --target-directory=/etc/kv kv-cluster/node-3.invitation
    cp ${installed}/deploy/systemd/kv@.service /etc/systemd/system/
    systemctl enable --now kv@node-3`);
  await untilServing(servers);
  await first.type('kv put order kept');

  say('the backup service follows the cluster');
  await first.type(`kv certificate backup; cd kv-cluster\n${blockOf('systemd', 'kv-backup')}`);
  await until('the first backup is made', () => first.type('journalctl -t kv-backup | grep "until you stop"'));
  await first.type('kv put later copied; systemctl disable --now kv-backup; ! systemctl is-failed kv-backup');
  await first.type('kv restore --from /var/backups/kv/backups --keyspace default --as restored');
  assert.match(await first.type('kv get later --keyspace restored'), /^copied$/m);

  await rebootWithLateDisks(servers, ['kv', 'kv', 'kv@node-3']);

  say('a start fails with a wrong option, a wrong invitation, a lost directory, or without Node');
  const override = '/etc/systemd/system/kv.service.d/override.conf';
  const wrongOption = `mkdir -p $(dirname ${override}); printf '[Service]\\nEnvironment=KV_MEMORY_BUDGET=1G\\n' > ${override}`;
  await expectFailedStart(second, wrongOption, `rm ${override}`, /--memory-budget .* must be a number/);
  for (const [path, reason] of [
    ['/disk/.data/store', /If the directory is lost/],
    ['/disk/.data', /belongs to a cluster that exists already/],
    ['/usr/local/bin/node', /node.*No such file/],
  ] as const) {
    const [away, back] = [`systemctl stop kv; mv ${path} ${path}.away`, `rm -rf ${path}; mv ${path}.away ${path}`];
    await expectFailedStart(second, away, back, reason);
  }
  const invitation = 'cp kv-cluster/node-2.invitation /etc/kv/invitation';
  await expectFailedStart(second, 'truncate --size=100 /etc/kv/invitation', invitation, /invitation/);

  say('the manual and the message both mend a native module that does not load');
  const breakModule = `rm -r ${installed}/node_modules/zstd-napi/build`;
  await expectFailedStart(second, breakModule, blockOf('upgrade', 'npm rebuild'), /zstd-napi does not load/);
  const advice = 'journalctl -t kv -o cat | grep -o "npm rebuild.*" | tail -1 | sh';
  await expectFailedStart(second, breakModule, advice, /zstd-napi does not load/);
  await expectData(servers);
}

async function fromLastRelease(servers: Servers): Promise<void> {
  const [first, second, third] = servers;
  const release = `release-${lastRelease.version}`;
  const use = (script: string): string =>
    `chmod +x ${installed}/${script}; ln -sf ${installed}/${script} /usr/local/bin/kv`;
  const [useEarlier, usePresent] = [use(`${release}/kv.mjs`), use('dist/cli/kv.cjs')];
  say(
    `release ${lastRelease.version} runs with its unit; the second server has its disk where units before 0.8.0 put the data`,
  );
  for (const server of servers) await server.type(`cp -r ${release} ${installed}; ${useEarlier}`);
  await first.type(`kv init ${addresses.join(' ')}`);
  await second.type(`${mountDisk('/var/lib/private/kv')}\nln -s private/kv /var/lib/kv`);
  for (const [index, server] of servers.entries()) {
    await server.type(
      enableService(index).replace(/"\$\(npm root.*/, '/shared/released.service /etc/systemd/system/kv.service'),
    );
  }
  await untilServing(servers);
  await first.type('kv put order kept');

  say('the package and the unit are upgraded');
  for (const server of servers) {
    await server.type(`${usePresent}
      cp ${installed}/deploy/systemd/kv.service /etc/systemd/system/
      systemctl daemon-reload; systemctl restart kv
      kv ready ${server.address} --caught-up --healthy --wait 4m`);
  }
  await expectData(servers);

  say('the first server goes back to the earlier package with the new unit, and the third moves its data to a disk');
  await first.type(`${useEarlier}; systemctl restart kv`);
  await third.type(`systemctl stop kv; cp -a /var/lib/kv/. /disk; rm -r /var/lib/kv/.data
    ${mountDisk('/var/lib/kv')}
    systemctl start kv`);
  await expectData(servers);
  await rebootWithLateDisks([second, third], ['kv', 'kv']);
}

/** The manual's commands, with the machine's `/disk` in place of a device. */
function mountDisk(path: string): string {
  const line = '/disk /var/lib/kv none bind,nofail,x-systemd.requires=disk.service';
  const commands = blockOf('systemd', '/etc/fstab').replace(/LABEL=kv \S+ ext4 nofail 0 2/, line);
  return commands.replaceAll('/var/lib/kv', path);
}

function enableService(index: number): string {
  return blockOf('systemd', '/etc/kv/invitation').replace('node-1', `/shared/kv-cluster/node-${index + 1}`);
}

async function rebootWithLateDisks(servers: readonly Machine[], units: readonly string[]): Promise<void> {
  say('the servers reboot; their disks come late, and fail at first');
  await Promise.all(servers.map((server) => server.reboot()));
  for (const [index, server] of servers.entries()) {
    const show = async (name: string): Promise<string> =>
      (await server.type(`systemctl show -P ${name} ${units[index]}`)).trim();
    await until('the node waits for its disk', async () => (await show('Job')) !== '');
    await server.type('echo fails > /run/disk');
    await until('systemd tries again', async () => Number(await show('NRestarts')) > 0);
    assert.equal(await show('ExecMainPID'), '0', 'the node has run without its disk');
    await server.type('echo works > /run/disk');
  }
  await expectData(servers);
  for (const server of servers) await server.type('test -f /disk/.data/store/identity.json');
}

async function expectFailedStart(server: Machine, harm: string, mend: string, reason: RegExp): Promise<void> {
  await server.type(`${harm}\nsystemctl daemon-reload; date +@%s.%6N > /run/since`);
  await assert.rejects(server.type('systemctl restart kv'), /Job for kv.service failed/, `it starts after: ${harm}`);
  await server.type('systemctl stop kv; journalctl --sync');
  assert.match(await server.type('journalctl --since $(cat /run/since) --identifier kv --priority err'), reason);
  await server.type(`${mend}\nsystemctl daemon-reload; systemctl restart kv`);
}

async function untilServing(servers: readonly Machine[]): Promise<void> {
  for (const server of servers) await server.type(`kv ready ${server.address} --healthy --wait 4m`);
}

async function expectData(servers: readonly Machine[]): Promise<void> {
  await untilServing(servers);
  for (const server of servers) assert.match(await server.type('kv get order'), /^kept$/m);
}
