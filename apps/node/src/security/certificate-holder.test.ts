import { describe, expect, it } from 'vitest';
import { describeHolder, holderOf } from './certificate-holder.ts';

const clusterId = '11111111-1111-4111-8111-111111111111';
const id = '00000000-0000-4000-8000-000000000001';
const member = { type: 'member', clusterId, id };

describe('holderOf and describeHolder', () => {
  const uri = `URI:urn:kv:${clusterId}:member:${id}`;

  it.each([
    [`DNS:localhost, ${uri}, IP Address:127.0.0.1`, member],
    [`DirName:"CN = a, O = b", ${uri}`, member],
    [`URI:https://example.com, URI:urn:kv:${clusterId}:client:shop`, { type: 'client', clusterId, name: 'shop' }],
    [`DNS:"x, ${uri}"`, undefined],
    [`URI:"urn:kv:${clusterId}:member:${id}, x"`, undefined],
    [`${uri}:more`, undefined],
    [`URI:urn:kv:${clusterId}:server:${id}`, undefined],
    [undefined, undefined],
  ])('read the holder from the subjectAltName %s', (subjectAltName, holder) => {
    expect(holderOf({ subjectAltName })).toEqual(holder);
  });

  it('truncate a long description to 200 characters', () => {
    const subjectAltName = `URI:urn:kv:${clusterId}:client:${'a'.repeat(50_000)}`;
    expect(describeHolder({ subjectAltName })).toHaveLength(200);
  });
});
