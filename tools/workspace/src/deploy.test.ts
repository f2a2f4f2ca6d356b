/** The files in deploy/, each checked by the program that reads it or knows its form. */
import { spawnSync } from 'node:child_process';
import { it } from 'vitest';
import { root } from './repository.ts';

const checks = [
  'promtool check rules deploy/prometheus/rules.yaml',
  'promtool test rules deploy/prometheus/rules.test.yaml',
  'promtool check config --syntax-only deploy/prometheus/prometheus.yaml deploy/prometheus/kubernetes.yaml',
  'docker-compose --file deploy/compose.yaml config --quiet',
  'systemd-analyze verify deploy/systemd/kv.service',
  'systemd-analyze verify deploy/systemd/kv@.service',
  'systemd-analyze verify deploy/systemd/kv-backup.service',
  // At most 3.0 on its scale of 10.
  'systemd-analyze security --offline=true --threshold=30 deploy/systemd/kv.service',
];
const howToInstall: Readonly<Record<string, string>> = {
  promtool: 'apt-get download prometheus && dpkg -x prometheus_*.deb DIR, then PATH=$PATH:DIR/usr/bin',
  'docker-compose': 'micromamba create -p DIR -c conda-forge docker-compose, then PATH=$PATH:DIR/bin',
  'systemd-analyze': 'apt-get install systemd',
};

for (const check of checks) {
  const [program = '', ...args] = check.split(' ');
  const isThere = spawnSync(program, ['--version']).error === undefined;
  it.skipIf(!isThere)(
    isThere ? check : `${check} (needs ${program}: ${howToInstall[program]})`,
    { tags: 'thorough' },
    () => {
      const { status, stdout, stderr } = spawnSync(program, args, { cwd: root, encoding: 'utf8' });
      if (status !== 0) throw new Error(stdout + stderr);
    },
  );
}
