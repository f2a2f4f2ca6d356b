/** The network of a cluster whose every connection goes through a front of the member that it leads to. */
import { findFreePorts, type LaunchedNode } from '@kv/local-cluster';
import { Front, type Listener } from './front.ts';
import { Links } from './links.ts';

export class FaultyNetwork implements AsyncDisposable {
  readonly links: Links = new Links();
  readonly #fronts: Front[] = [];
  readonly #names = new Map<string, string>();
  /** Names of members by the addresses of their machines. */
  readonly #machines = new Map<string, string>();
  readonly #takenPorts = new Set<number>();
  readonly #heard: Listener | undefined;

  /** @param heard hears what members send each other */
  constructor(heard?: Listener) {
    this.#heard = heard;
  }

  /**
   * Puts a front before a member that is about to start. Returns `host:port`, where the member has to listen.
   * @param machine the address of the member's own machine, if each has one
   */
  async front({ id, name, address }: Pick<LaunchedNode, 'id' | 'name' | 'address'>, machine?: string): Promise<string> {
    this.#names.set(id, name);
    this.#takenPorts.add(Number(address.split(':')[1]));
    const behind = `${machine ?? '127.0.0.1'}:${await this.#takePort()}`;
    if (machine !== undefined) this.#machines.set(machine, name);
    const nameOf = (member: string): string => this.#names.get(member) ?? member;
    const machines = machine === undefined ? undefined : this.#machines;
    const { links } = this;
    this.#fronts.push(await Front.open({ name, address, behind, links, nameOf, machines, heard: this.#heard }));
    return behind;
  }

  /** A port that nobody listens on, nor is about to. */
  async #takePort(): Promise<number> {
    for (;;) {
      const [port] = await findFreePorts(1);
      if (port === undefined || this.#takenPorts.has(port)) continue;
      this.#takenPorts.add(port);
      return port;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#fronts.map((front) => front[Symbol.asyncDispose]()));
  }
}
