/**
 * What a member of a cluster needs from the world. `apps/node` hands in sockets, files and clocks; the simulator hands
 * in virtual ones. Nothing else in this package reaches outside.
 */
import type { Random } from '@kv/gossip';
import type { Codec, FileSystem, Jobs, Manifest } from '@kv/lsm-storage/core';
import type { FramePool } from '@kv/wire';
import type { ScalingPorts } from './scaling-ports.ts';

export interface Clock {
  /** Milliseconds since 1970 by the wall clock: may jump, drift and go backwards. Only stamps and deadlines use it. */
  wallMs(): number;
  /** Milliseconds since some fixed moment: never goes backwards. */
  monotonicMs(): number;
}

export interface Timers {
  /** Calls `run` once, not before `delayMs` milliseconds have passed. */
  set(delayMs: number, run: () => void): Timer;
}

export interface Timer {
  /** After this, the callback is not called any more. */
  cancel(): void;
}

export type { Random };

export interface Transport {
  /**
   * Sends one frame to a member, best effort, in order per member while a link lives. Never throws and never calls
   * back synchronously. When the link is lost or cannot be made, `ClusterNode.linkLost` is called: what was sent and
   * not answered may or may not have arrived.
   * @param isAsked whether the member is to answer: only then does its silence mean something
   */
  send(to: string, address: string, frame: Uint8Array, isAsked: boolean): void;
  /** Bytes handed to `send` for this member that have not left this process yet; 0 where nobody can tell. */
  queuedBytes(to: string): number;
}

/** Writes down what happens for requests that belong to a trace, for whoever collects that. */
export interface Tracer {
  /**
   * Begins a span; undefined where `parent` cannot be understood.
   * @param parent the trace, and the span because of which this one begins: a `traceparent` of W3C Trace Context, with its `tracestate`
   *   as `withTracestate` joins them
   * @param attributes default: those of a message that has this name
   */
  begin(name: string, parent: string, attributes?: SpanAttributes): Span | undefined;
}

/** Named as OpenTelemetry's conventions name them. They never hold a key or a value. */
export type SpanAttributes = Readonly<Record<string, string | number | undefined>>;

export interface Span {
  /** For what is asked of others because of it. */
  readonly traceparent: string;
  /** @param failure the code of what went wrong; undefined: nothing did */
  end(failure?: string, attributes?: SpanAttributes): void;
}

export interface Log {
  info(event: string, fields?: LogFields): void;
  warn(event: string, fields?: LogFields): void;
  error(event: string, fields?: LogFields): void;
}

/** In bytes. */
export interface DiskSpace {
  readonly free: number;
  readonly total: number;
}

export type LogFields = Readonly<Record<string, unknown>>;

export interface ClusterNodePorts {
  /** Called once if the member was opened without a founding id and has learned it from another member. */
  readonly storeFounding?: (founding: string) => void;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly transport: Transport;
  readonly log: Log;
  /** Absent: spans are only made by others. */
  readonly tracer?: Tracer | undefined;
  /**
   * Memory for the frames that the member sends, and for values while they are encoded. The receiver of a frame may give it back once it has
   * left. Absent: each frame has memory of its own.
   */
  readonly framePool?: FramePool;
  /** The member's own folder. */
  readonly fileSystem: FileSystem;
  /** Of the disk that holds it. Absent: a full disk is noticed by what it refuses. */
  readonly diskSpace?: () => DiskSpace;
  /** Opens the manifest of the storage engine, which closes it. */
  openManifest(): Promise<Manifest>;
  readonly jobs: Jobs;
  /** Compresses values once, at the coordinator that accepts them, and the blocks of the storage engine. */
  readonly codec: Codec;
  /** Absent: the cluster has no opinion on how many members there should be. */
  readonly autoscaler?: ScalingPorts;
  /** Called once when the member must not go on (its disk failed, its generation is behind): stop the process. */
  fatal(error: Error): void;
}
