/** Changes and reads of strong keys, by the register of `@kv/quorum`, and what their results must not be. */
import {
  type RegisterEffect,
  RegisterOperation,
  RegisterRead,
  type RegisterReadEffect,
  type RegisterResult,
  Voters,
} from '@kv/quorum';
import { vacant } from '@kv/wire';
import type { ModelCluster } from './model-cluster.ts';
import type { Changes, Epoch } from './model-member.ts';

type Result = RegisterResult<Changes, Changes>;

/** How long an operation may take, in steps; at the end, when all is quiet, as long as it needs. */
const patience = 250;
const maxPatience = 4000;

export class StrongClients {
  readonly #cluster: ModelCluster;
  /** By key, the longest result that anybody was answered: all others are how it began, or go on from it. */
  readonly #known = new Map<string, Changes>();
  #proposers = 0;

  constructor(cluster: ModelCluster) {
    this.#cluster = cluster;
  }

  /** Adds a change of its own to the value, once. */
  change(key: string, planned: Epoch): void {
    const id = this.#cluster.now;
    const { length } = this.#known.get(key) ?? [];
    this.#operate(key, planned, id, (changes) => this.#judge(key, length + 1, changes, id));
  }

  read(key: string, planned: Epoch, done: () => void = () => undefined): void {
    const { length } = this.#known.get(key) ?? [];
    const judge = (changes: Changes): void => {
      this.#judge(key, length, changes);
      done();
    };
    const names = voterNames(planned);
    const operation = new RegisterRead<Changes>(new Voters(names));
    let isOver = false;
    const confirm = (): void => {
      if (!isOver) this.#operate(key, planned, undefined, judge);
      isOver = true;
    };
    const run = (effects: readonly RegisterReadEffect<Changes>[]): void => {
      for (const effect of effects) {
        if (effect.type === 'answer') {
          if (effect.result.outcome !== 'done') confirm();
          else if (!isOver) judge(effect.result.accepted?.value ?? []);
          continue;
        }
        this.#cluster.askOwner(memberNamed(effect.to), planned.epoch, {
          decide: ({ disk }) => ({ accepted: disk.registers[key]?.accepted }),
          answered: (view) => !isOver && run(operation.receive(effect.to, view)),
          replan: confirm,
          failed: () => !isOver && run(operation.fail(effect.to)),
        });
      }
    };
    run(operation.start());
    this.#cluster.later(() => !isOver && run(operation.expire()), patience / 5);
  }

  /** Has the owners agree on what there is; `done`: whether they did. */
  confirm(key: string, planned: Epoch, done: (isAgreed: boolean) => void): void {
    this.#operate(
      key,
      planned,
      undefined,
      () => done(true),
      () => done(false),
    );
  }

  #operate(
    key: string,
    planned: Epoch,
    id: number | undefined,
    done: (changes: Changes) => void,
    failed: () => void = () => undefined,
  ): void {
    const names = voterNames(planned);
    const { random } = this.#cluster.options;
    this.#proposers += 1;
    const change = (current: Changes = []) => {
      if (id === undefined) return { result: current };
      const at = current.indexOf(id);
      if (at >= 0) return { result: current.slice(0, at + 1) };
      const next = [...current, id];
      return { next, result: next };
    };
    const proposer = `${this.#proposers}`.padStart(4, '0');
    const operation = new RegisterOperation<Changes, Changes>(new Voters(names), change, { proposer, random });
    let isOver = false;
    const replan = (): void => {
      if (!isOver) this.#operate(key, this.#cluster.laterThan(planned), id, done, failed);
      isOver = true;
    };
    const answer = (result: Result): void => {
      isOver = true;
      if (result.outcome === 'done') done(result.result);
      else failed();
    };
    const run = (effects: readonly RegisterEffect<Changes, Changes>[]): void => {
      for (const effect of effects) {
        if (effect.type === 'answer') answer(effect.result);
        else if (effect.type === 'pause') {
          this.#cluster.later(
            () => !isOver && run(operation.wake(effect.attempt)),
            effect.milliseconds * (this.#cluster.isQuiet ? 40 : 8),
          );
        } else {
          const { to, request } = effect;
          this.#cluster.askOwner(memberNamed(to), planned.epoch, {
            decide: (member) => member.propose(key, request),
            answered: (reply) => !isOver && run(operation.receive(to, request.ballot, reply)),
            replan,
            failed: () => !isOver && run(operation.fail(to, request.ballot)),
          });
        }
      }
    };
    run(operation.start());
    this.#cluster.later(() => !isOver && run(operation.expire()), this.#cluster.isQuiet ? maxPatience : patience);
  }

  /** Every answer is how a later one begins, whoever got it, and none is shorter than what was known when it was asked for. */
  #judge(key: string, least: number, changes: Changes, id?: number): void {
    const known = this.#known.get(key) ?? [];
    const [shorter, longer] = changes.length < known.length ? [changes, known] : [known, changes];
    const isOneHistory = shorter.every((change, index) => change === longer[index]);
    if (!isOneHistory || changes.length < least || (id !== undefined && changes.at(-1) !== id)) {
      this.#cluster.faults.push(`${key}: answered ${changes.join()} after ${known.join()}, at least ${least} long`);
    }
    this.#known.set(key, longer);
  }
}

/** A vacant place has a name that nobody answers to. */
function voterNames({ owners }: Epoch): string[] {
  return owners.map((owner, place) => (owner === vacant ? `vacant ${place}` : `${owner}`));
}

function memberNamed(name: string): number {
  return name.startsWith('vacant') ? vacant : Number(name);
}
