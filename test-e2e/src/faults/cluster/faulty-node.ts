/** A member with all that can be done to it: its process, its clock, its disk. */
import type { LocalNode } from '@kv/local-cluster';
import type { FakedClock } from './faked-clock.ts';
import type { SmallDisk } from './small-disk.ts';

export interface FaultyNodeParts {
  /** What begins the URLs of it where it really listens. */
  readonly origin: string;
  /** Of an administrator; undefined where nobody is asked for one. */
  readonly token: string | undefined;
  readonly clock: FakedClock | undefined;
  readonly disk: SmallDisk | undefined;
}

/** A node that does not answer a probe in this time counts as frozen. */
const probeMs = 1000;

export class FaultyNode {
  readonly node: LocalNode;
  readonly clock: FakedClock | undefined;
  readonly disk: SmallDisk | undefined;
  readonly #origin: string;
  readonly #access: Readonly<Record<string, string>>;
  readonly #deaths: string[] = [];
  #killing = false;

  /** @param node runs already */
  constructor(node: LocalNode, { origin, token, clock, disk }: FaultyNodeParts) {
    this.node = node;
    this.clock = clock;
    this.disk = disk;
    this.#origin = origin;
    this.#access = token === undefined ? {} : { authorization: `Bearer ${token}` };
    this.#watch();
  }

  get name(): string {
    return this.node.name;
  }

  /** How its processes ended that nobody killed. */
  get deaths(): readonly string[] {
    return this.#deaths;
  }

  async kill(): Promise<void> {
    this.#killing = true;
    this.node.kill('SIGKILL');
    await this.node.exited;
    this.#killing = false;
  }

  async start(): Promise<void> {
    await this.node.start();
    this.#watch();
  }

  /**
   * What the process answers when it is asked directly, whatever became of the network; undefined if it does not.
   * @param path such as `/livez`
   * @param request without a `signal`, it gets the time of a probe
   */
  async ask(path: string, request: RequestInit = {}): Promise<Response | undefined> {
    try {
      return await fetch(`${this.#origin}${path}`, {
        signal: AbortSignal.timeout(probeMs),
        ...request,
        headers: { ...request.headers, ...this.#access, connection: 'close' },
      });
    } catch {
      return undefined;
    }
  }

  #watch(): void {
    void this.node.exited.then((exit) => {
      if (!this.#killing) this.#deaths.push(`${this.name} ended: ${JSON.stringify(exit)}`);
    });
  }
}
