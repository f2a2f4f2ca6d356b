/** Acts as an operator: uses the folder of `kv init`, and runs the commands of docs/operations/kubernetes.md. */
import { readFileSync } from 'node:fs';
import { askNode } from '@kv/local-cluster';
import { kubectl, listPods, type Pod } from './cluster/cluster.ts';
import { run, until } from './cluster/processes.ts';

export const founders: readonly string[] = ['kv-0', 'kv-1', 'kv-2'];
export const founderNames: readonly string[] = founders.map((pod) => `${pod}.kv.default.svc`);
/** The service that leads to any ready node. */
export const anyNode = 'kv-any.default.svc';

/** The part of `GET /v1/cluster/status` that the run reads. */
interface Status {
  readonly members: readonly { readonly name: string; readonly state: string; readonly change?: string }[];
  readonly scaling: object;
}

export class Operator {
  /** The script of the command `kv`. */
  command: string;

  constructor(command: string) {
    this.command = command;
  }

  /** The administrator's certificate. */
  get credentials(): { ca: string; certificate: string; key: string } {
    const read = (file: string): string => readFileSync(`kv-cluster/${file}`, 'utf8');
    return { ca: read('ca.pem'), certificate: read('admin.pem'), key: read('admin.key') };
  }

  kv(...words: readonly string[]): Promise<string> {
    return run(process.execPath, this.command, ...words);
  }

  /** Creates or replaces a secret with files of the folder of `kv init`. */
  async setSecret(name: string, files: readonly string[]): Promise<void> {
    await kubectl(`delete secret ${name} --ignore-not-found`);
    await kubectl(`create secret generic ${name} ${files.map((file) => `--from-file=kv-cluster/${file}`).join(' ')}`);
  }

  /** Waits until the cluster has this many pods and members, all are ready, and no replica moves. Returns the pods. */
  async untilSettled(size: number): Promise<Pod[]> {
    let pods: Pod[] = [];
    await until(`${size} pods are ready, and have their data`, async () => {
      pods = await listPods('app=kv');
      const { members, scaling } = await this.#ask<Status>('/v1/cluster/status');
      const plan = await this.#ask<{ state: string }>('/v1/cluster/plan');
      const serving = members.filter(({ state, change }) => state === 'alive' && change === undefined);
      const counts = {
        pods: pods.length,
        ready: pods.filter(isReady).length,
        members: members.length,
        serving: serving.length,
      };
      const isSettled = plan.state === 'still' && Object.values(counts).every((count) => count === size);
      if (!isSettled) throw new Error(JSON.stringify({ ...counts, plan: plan.state, scaling }));
    });
    return pods;
  }

  async #ask<Answer>(path: string): Promise<Answer> {
    const answer = await askNode<Answer>(`${anyNode}:7400`, path, { credentials: this.credentials, timeoutMs: 10_000 });
    if (answer === undefined) throw new Error(`${anyNode} does not answer ${path}`);
    return answer;
  }
}

function isReady({ metadata, status }: Pod): boolean {
  return metadata.deletionTimestamp === undefined && status.containerStatuses?.[0]?.ready === true;
}
