/** The messages of healing, as fast-check arbitraries. */
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import type { HealingMessage } from '../messages/healing.ts';
import { record, safe, u16, u32, uuid } from './field-arbitraries.test.ts';

const few = { maxLength: 8 };

export const healingMessages: { [Type in HealingMessage['type']]: Arbitrary<Extract<HealingMessage, { type: Type }>> } =
  {
    'absence-query': record({ type: fc.constant('absence-query'), members: fc.array(uuid, few) }),
    'absence-reply': record(
      { type: fc.constant('absence-reply') },
      { dueInMs: u32, damaged: fc.array(record({ partition: u16, keyspaceId: u32 }), few) },
    ),
    'healing-verdict': record({
      type: fc.constant('healing-verdict'),
      members: fc.array(uuid, few),
      rule: fc.string({ maxLength: 16 }),
      because: fc.string({ maxLength: 256 }),
    }),
    'hand-back-report': record(
      {
        type: fc.constant('hand-back-report'),
        folders: fc.array(
          record(
            {
              folder: fc.string({ maxLength: 64 }),
              state: fc.constantFrom('running', 'complete', 'incomplete'),
              merged: safe,
              unmerged: safe,
            },
            { unreadable: fc.string({ maxLength: 64 }) },
          ),
          few,
        ),
      },
      { postponed: fc.array(safe, few) },
    ),
  };
