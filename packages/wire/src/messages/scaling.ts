/**
 * The load that each member reports once a second to the member that runs the autoscaler, and the autoscaler's
 * decision.
 */
import { shortBytes, text } from '../layout/byte-strings.ts';
import { list, mapped, type MessageLayouts, struct, trailing } from '../layout/composites.ts';
import { boolean, quantity, u16, u32 } from '../layout/scalars.ts';
import { maxSampledKeyBytes } from './activity.ts';

/** A key or hash tag that gets many requests. */
export interface HotSpot {
  readonly keyspaceId: number;
  readonly partition: number;
  /** The beginning of the key, or of one key with the hash tag. */
  readonly key: Uint8Array;
  /** True if the requests go to many keys with the hash tag of `key`. */
  readonly isTag: boolean;
  /** Its fraction of all requests. */
  readonly share: number;
}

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
  /** How busy its disk is, 0 to 1. This field and the next ones need the feature `release4`, and each needs those before it. */
  readonly diskLoad?: number;
  /** The fraction of its requests that it refused as `BUSY`. */
  readonly refused?: number;
  readonly hotSpot?: HotSpot;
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
  /** Present if more members would not help because of it. Needs the feature `release4`. */
  readonly hotSpot?: HotSpot;
  /** Where members are added, or the data centres that can spare one. Needs the feature `release8`. */
  readonly dataCentres?: readonly string[];
}

export type ScalingMessage = LoadTold | ScalingTold;

const hotSpot = trailing(
  struct<HotSpot>({
    keyspaceId: u32,
    partition: u16,
    key: shortBytes(0, maxSampledKeyBytes),
    isTag: boolean,
    share: quantity,
  }),
);

/** Fills the place of an absent hot spot before a later field. No keyspace has the id 0. */
const noHotSpot: HotSpot = { keyspaceId: 0, partition: 0, key: new Uint8Array(0), isTag: false, share: 0 };

/** All fields count, so that a frame has only one encoding. */
function isNoHotSpot({ keyspaceId, partition, key, isTag, share }: HotSpot): boolean {
  return keyspaceId === 0 && partition === 0 && key.length === 0 && !isTag && Object.is(share, 0);
}

const scalingTold = mapped<ScalingTold, Omit<ScalingTold, 'type'>>(
  struct<Omit<ScalingTold, 'type'>>({
    ...{ acts: boolean, members: u16, rule: text(64), because: text(1024), hotSpot },
    dataCentres: trailing(list(text(64), 1024)),
  }),
  (told) => (told.dataCentres === undefined ? told : { ...told, hotSpot: told.hotSpot ?? noHotSpot }),
  ({ hotSpot: spot, ...told }) => {
    const isAbsent = spot === undefined || (told.dataCentres !== undefined && isNoHotSpot(spot));
    return { type: 'scaling-told', ...told, ...(!isAbsent && { hotSpot: spot }) };
  },
);

export const scalingMessages: MessageLayouts<ScalingMessage> = {
  'load-told': [
    100,
    {
      operations: quantity,
      loop: quantity,
      disk: quantity,
      latencyMs: quantity,
      diskLoad: trailing(quantity),
      refused: trailing(quantity),
      hotSpot,
    },
  ],
  'scaling-told': [101, scalingTold],
};
