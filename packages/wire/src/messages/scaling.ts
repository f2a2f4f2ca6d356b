/**
 * The load that each member reports once a second to the member that runs the autoscaler, and the autoscaler's
 * decision.
 */
import { text } from '../layout/byte-strings.ts';
import type { MessageLayouts } from '../layout/composites.ts';
import { boolean, quantity, u16 } from '../layout/scalars.ts';

export interface LoadTold {
  readonly type: 'load-told';
  /** Operations a second that clients sent to the member. */
  readonly operations: number;
  /** The utilisation of its event loop, 0 to 1. */
  readonly loop: number;
  /** The fraction of its disk that its data takes, 0 to 1. */
  readonly disk: number;
  /** The 99th percentile of read latency; 0 if there were no reads. */
  readonly latencyMs: number;
}

/** Answers `load-told`. */
export interface ScalingTold {
  readonly type: 'scaling-told';
  /** True if the decision is carried out, false if it is only reported. */
  readonly acts: boolean;
  /** How many members there should be. */
  readonly members: number;
  /** The reason in one word, at most 64 bytes. */
  readonly rule: string;
  /** The reason in a sentence with figures, at most 1024 bytes. */
  readonly because: string;
}

export type ScalingMessage = LoadTold | ScalingTold;

export const scalingMessages: MessageLayouts<ScalingMessage> = {
  'load-told': [100, { operations: quantity, loop: quantity, disk: quantity, latencyMs: quantity }],
  'scaling-told': [101, { acts: boolean, members: u16, rule: text(64), because: text(1024) }],
};
