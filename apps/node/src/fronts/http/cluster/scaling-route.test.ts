import { expect, it } from 'vitest';
import { viewAutoscaler, withoutHotSpot } from './scaling-route.ts';

const statusWith = (isTag: boolean) => ({
  keyspaces: [{ id: 7, name: 'shop' } as never],
  scaling: {
    members: 3,
    wanted: 3,
    hotSpot: { keyspaceId: 7, partition: 5, key: Buffer.from('cart:{ada}:1'), isTag, share: 0.9 },
  },
});
const place = { keyspace: 'shop', partition: 5, share: 0.9 };

it('viewAutoscaler shows the hot key or hash tag only to a caller who may scan it', () => {
  const view = (isTag: boolean, mayList: boolean) => viewAutoscaler(statusWith(isTag), () => mayList).hotSpot;
  expect(view(false, true)).toEqual({ type: 'key', key: 'cart:{ada}:1', ...place });
  expect(view(true, true)).toEqual({ type: 'hash-tag', key: 'ada', ...place });
  expect(view(true, false)).toEqual({ type: 'hash-tag', ...place });
  expect(withoutHotSpot(statusWith(true).scaling)).toEqual({ members: 3, wanted: 3 });
});
