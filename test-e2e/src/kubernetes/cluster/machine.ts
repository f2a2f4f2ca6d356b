/** A machine of Kubernetes: a kubelet and a containerd with a host name, an address, cgroups, /run, /var/lib and /var/log of their own. */
import { mkdir, readFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { cgroupRoot, listHierarchies } from '../sandbox/control-groups.ts';
import { findProgram } from '../sandbox/programs.ts';
import { controlAddress, device, kubeconfig } from './control-plane.ts';
import { pauseImage } from './images.ts';
import { run, startDaemon, until, write } from './processes.ts';

const volumeCount = 3;

/** Its arguments are the name and the folder of the machine. */
const boot = `hostname "$1"
mount -t tmpfs run /run
mount --bind "$2/lib" /var/lib
mount --bind "$2/log" /var/log
mount --make-rshared /
exec containerd --config "$2/containerd.toml"`;

export class Machine {
  readonly name: string;
  /** Has a folder for each pod, until the kubelet deletes it with the pod. */
  readonly podLogs: string;
  readonly #number: number;
  readonly #folder: string;
  readonly #address: string;
  /** The words before a command that runs on this machine. */
  #enter: readonly string[] = [];

  constructor(number: number) {
    this.name = `machine-${number}`;
    this.#number = number;
    this.#folder = resolve(this.name);
    this.#address = `10.200.1.${number}`;
    this.podLogs = join(this.#folder, 'log/pods');
  }

  async start(logs: string): Promise<void> {
    const { name } = this;
    for (const part of ['lib', 'log/pods', 'cni']) await mkdir(join(this.#folder, part), { recursive: true });
    for (const hierarchy of listHierarchies()) await mkdir(join(cgroupRoot, hierarchy.name, name));
    await run('ip', 'address', 'add', `${this.#address}/32`, 'dev', device);
    await this.#configureContainerd();
    const unshare = [
      'unshare',
      '--mount',
      '--uts',
      '--propagation=private',
      'sh',
      '-ec',
      boot,
      'sh',
      name,
      this.#folder,
    ];
    const pid = startDaemon(join(logs, `${name}-containerd.log`), ...unshare);
    this.#enter = ['nsenter', '--mount', '--uts', `--target=${pid}`];
    await until(`containerd runs on ${name}`, () => run(...this.#enter, 'ctr', 'version'));
    const options = [
      `--kubeconfig=${kubeconfig}`,
      `--node-ip=${this.#address}`,
      `--config=${await this.#configureKubelet()}`,
    ];
    startDaemon(join(logs, `${name}-kubelet.log`), ...this.#enter, 'kubelet', ...options);
  }

  async importImages(archive: string): Promise<void> {
    await run(...this.#enter, 'ctr', '--namespace=k8s.io', 'images', 'import', archive);
  }

  /** Makes folders that look like new disks, and returns their PersistentVolumes. */
  async makeVolumes(storageClassName: string): Promise<object[]> {
    const isHere = { key: 'kubernetes.io/hostname', operator: 'In', values: [this.name] };
    const volumes: object[] = [];
    for (let number = 1; number <= volumeCount; number += 1) {
      const path = join(this.#folder, `volume-${number}`);
      await mkdir(path);
      await mkdir(join(path, 'lost+found'), { mode: 0o700 });
      volumes.push({
        apiVersion: 'v1',
        kind: 'PersistentVolume',
        metadata: { name: `${this.name}-${number}` },
        spec: {
          storageClassName,
          capacity: { storage: '100Gi' },
          accessModes: ['ReadWriteOnce'],
          local: { path },
          nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [isHere] }] } },
        },
      });
    }
    return volumes;
  }

  async #configureContainerd(): Promise<void> {
    const ipam = { type: 'host-local', subnet: `10.244.${this.#number}.0/24`, routes: [{ dst: '10.0.0.0/8' }] };
    const network = { cniVersion: '0.4.0', name: 'pods', plugins: [{ type: 'ptp', ipam }] };
    await write(join(this.#folder, 'cni/pods.conflist'), network);
    // These plugins would create /opt/containerd or load kernel modules.
    const snapshotters = ['aufs', 'btrfs', 'devmapper', 'zfs'].map((name) => `io.containerd.snapshotter.v1.${name}`);
    await write(
      join(this.#folder, 'containerd.toml'),
      `version = 2
disabled_plugins = ${JSON.stringify(['io.containerd.internal.v1.opt', ...snapshotters])}
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${pauseImage}"
# Load no profile into the kernel, and protect no pod from the OOM killer at the cost of processes outside.
disable_apparmor = true
restrict_oom_score_adj = true
cni = { bin_dir = "${dirname(findProgram('ptp'))}", conf_dir = "${join(this.#folder, 'cni')}" }
`,
    );
  }

  async #configureKubelet(): Promise<string> {
    const [, maxOpenFiles] = /^Max open files +\d+ +(\d+)/m.exec(await readFile('/proc/self/limits', 'utf8')) ?? [];
    return write(join(this.#folder, 'kubelet.yaml'), {
      apiVersion: 'kubelet.config.k8s.io/v1beta1',
      kind: 'KubeletConfiguration',
      containerRuntimeEndpoint: 'unix:///run/containerd/containerd.sock',
      address: this.#address,
      healthzPort: 0,
      authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
      authorization: { mode: 'AlwaysAllow' },
      clusterDNS: [controlAddress],
      clusterDomain: 'cluster.local',
      resolvConf: '',
      cgroupDriver: 'cgroupfs',
      // A kubelet kills the pods below its root that it does not know.
      cgroupRoot: `/${this.name}`,
      // The kubelet must leave the real machine as it is, and must not react to its swap or its full disk.
      protectKernelDefaults: true,
      oomScoreAdj: 0,
      maxOpenFiles: Number(maxOpenFiles),
      makeIPTablesUtilChains: false,
      volumePluginDir: join(this.#folder, 'plugins'),
      failSwapOn: false,
      imageGCHighThresholdPercent: 100,
      evictionHard: { 'memory.available': '1Mi' },
    });
  }
}
