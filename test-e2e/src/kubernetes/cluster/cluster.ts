/** A real Kubernetes with several machines. It keeps its files in the working directory, and runs until the sandbox ends. */
import { existsSync, linkSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { startControlPlane } from './control-plane.ts';
import { Machine } from './machine.ts';
import { run, until, write } from './processes.ts';

export interface ClusterOptions {
  readonly machines: number;
  /** A folder on the file system of the working directory. */
  readonly logs: string;
}

export interface Pod {
  readonly metadata: { readonly name: string; readonly uid: string; readonly deletionTimestamp?: string };
  readonly spec: { readonly nodeName?: string; readonly containers: readonly { readonly image: string }[] };
  readonly status: {
    readonly containerStatuses?: readonly { readonly ready: boolean; readonly restartCount: number }[];
  };
}

const storageClass = {
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  metadata: { name: 'local', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
  provisioner: 'kubernetes.io/no-provisioner',
  volumeBindingMode: 'WaitForFirstConsumer',
};

/** Runs `kubectl` with these words, which are separated by spaces. */
export function kubectl(words: string): Promise<string> {
  return run('kubectl', ...words.split(' '));
}

export async function listPods(selector: string): Promise<Pod[]> {
  const list = await kubectl(`get --raw=/api/v1/namespaces/default/pods?labelSelector=${encodeURIComponent(selector)}`);
  return (JSON.parse(list) as { items: Pod[] }).items;
}

export class Cluster {
  readonly #machines: readonly Machine[];
  readonly #logs: string;

  private constructor({ machines, logs }: ClusterOptions) {
    this.#machines = Array.from({ length: machines }, (_, index) => new Machine(index + 1));
    this.#logs = logs;
  }

  static async start(options: ClusterOptions): Promise<Cluster> {
    const cluster = new Cluster(options);
    const machines = cluster.#machines;
    await startControlPlane(options.logs);
    await Promise.all(machines.map((machine) => machine.start(options.logs)));
    const volumes = await Promise.all(machines.map((machine) => machine.makeVolumes(storageClass.metadata.name)));
    const storage = await write('storage.json', {
      apiVersion: 'v1',
      kind: 'List',
      items: [storageClass, ...volumes.flat()],
    });
    await kubectl(`create --filename=${storage}`);
    const nodes = cluster.machineNames.map((name) => `node/${name}`).join(' ');
    await until('all machines are ready', () => kubectl(`wait --for=condition=Ready ${nodes}`));
    setInterval(() => cluster.#keepPodLogs(), 1000);
    return cluster;
  }

  get machineNames(): string[] {
    return this.#machines.map(({ name }) => name);
  }

  /** Gives every machine the images of an archive. No machine can pull one. */
  async importImages(archive: string): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.importImages(archive)));
  }

  /** Writes the objects and the events of Kubernetes beside the logs. */
  async saveState(): Promise<void> {
    await write(join(this.#logs, 'objects.txt'), await kubectl('describe statefulsets,pods,pvc,pdb,endpointslices'));
    await write(join(this.#logs, 'events.txt'), await kubectl('events'));
  }

  /** A hard link keeps a log after the kubelet has deleted it. */
  #keepPodLogs(): void {
    for (const { podLogs } of this.#machines) {
      try {
        for (const file of readdirSync(podLogs, { recursive: true, encoding: 'utf8' })) {
          const kept = join(this.#logs, file.replaceAll('/', '_'));
          if (file.endsWith('.log') && !existsSync(kept)) linkSync(join(podLogs, file), kept);
        }
      } catch (error) {
        // The kubelet has just deleted a pod's folder. The next round takes the other logs.
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      }
    }
  }
}
