/** The network, etcd, the API server, the controllers, the scheduler, kube-proxy and CoreDNS. */
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { join, resolve } from 'node:path';
import { run, startDaemon, until, write } from './processes.ts';

/** The address of the API server and of CoreDNS. */
export const controlAddress = '10.200.0.1';
/** The interface that has the addresses of the control plane and of all machines. */
export const device = 'machines';
export const kubeconfig: string = resolve('kubeconfig');

const api = `https://${controlAddress}:6443`;
const podRange = '10.244.0.0/16';
const serviceRange = '10.96.0.0/24';

/** Many clusters cache names for 30 seconds. For so long, the name of a restarted pod can lead to its old address. */
const corefile = `cluster.local {
  bind ${controlAddress}
  errors
  kubernetes {
    kubeconfig ${kubeconfig} test
    ttl 30
  }
  cache 30
}
`;

/** Afterwards `kubectl` and the resolver of this process use the new cluster. */
export async function startControlPlane(logs: string): Promise<void> {
  const start = (program: string, ...args: readonly string[]) =>
    startDaemon(join(logs, `${program}.log`), program, ...args);
  await makeNetwork();
  const { tokens, accountsKey, certificate } = await writeCredentials();
  start('etcd', '--data-dir=/run/etcd');
  start(
    'kube-apiserver',
    ...['--etcd-servers=http://127.0.0.1:2379', '--cert-dir=api', `--service-cluster-ip-range=${serviceRange}`],
    ...[`--bind-address=${controlAddress}`, `--advertise-address=${controlAddress}`],
    ...[`--token-auth-file=${tokens}`, '--authorization-mode=RBAC', '--kubelet-preferred-address-types=InternalIP'],
    ...[`--service-account-issuer=${api}`, `--service-account-key-file=${accountsKey}`],
    `--service-account-signing-key-file=${accountsKey}`,
  );
  await until('the API server is ready', () => run('kubectl', 'get', '--raw=/readyz'));

  const alone = [`--kubeconfig=${kubeconfig}`, '--leader-elect=false', '--secure-port=0'];
  start('kube-scheduler', ...alone);
  start(
    'kube-controller-manager',
    ...[...alone, `--root-ca-file=${certificate}`, `--service-account-private-key-file=${accountsKey}`],
    // The default is a folder below /usr, which it would create.
    '--flex-volume-plugin-dir=plugins',
  );
  // All machines share one network namespace, so one kube-proxy serves them all. It must leave the kernel's limits alone.
  start(
    'kube-proxy',
    ...[`--kubeconfig=${kubeconfig}`, '--hostname-override=machine-1', '--proxy-mode=nftables'],
    ...[`--cluster-cidr=${podRange}`, '--oom-score-adj=0', '--conntrack-max-per-core=0'],
    ...['--conntrack-tcp-timeout-established=0', '--conntrack-tcp-timeout-close-wait=0'],
  );
  start('coredns', '-conf', await write('Corefile', corefile));
  await write('resolv.conf', `nameserver ${controlAddress}\nsearch cluster.local\noptions ndots:5\n`);
  await until('pods can be created', () => run('kubectl', 'get', 'serviceaccount/default'));
}

async function makeNetwork(): Promise<void> {
  for (const command of [
    'link set lo up',
    `link add ${device} up type bridge`,
    `address add ${controlAddress}/32 dev ${device}`,
    `route add ${serviceRange} dev ${device}`,
    // As in most clusters, a pod gets no answer from the address of a pod that is gone.
    `route add blackhole ${podRange}`,
  ]) {
    await run('ip', ...command.split(' '));
  }
}

/** Returns the names of files. The API server writes the certificate when it starts. */
async function writeCredentials(): Promise<{ tokens: string; accountsKey: string; certificate: string }> {
  const token = randomUUID();
  const certificate = resolve('api/apiserver.crt');
  process.env['KUBECONFIG'] = await write(kubeconfig, {
    apiVersion: 'v1',
    kind: 'Config',
    'current-context': 'test',
    clusters: [{ name: 'test', cluster: { server: api, 'certificate-authority': certificate } }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
  });
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  return {
    tokens: await write('tokens', `${token},admin,admin,system:masters\n`),
    accountsKey: await write('accounts.key', String(privateKey.export({ type: 'pkcs8', format: 'pem' }))),
    certificate,
  };
}
