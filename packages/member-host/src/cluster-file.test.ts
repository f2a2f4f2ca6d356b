import { expect, it } from 'vitest';
import { inventCluster } from './cluster-file.ts';

it('gives the lowest ids to the data centres in turn, so that the first one gets most voters', () => {
  const named = ['paris', 'paris', 'paris', 'berlin', 'berlin', 'berlin'];
  // The ids are random.
  for (let cluster = 0; cluster < 20; cluster++) {
    const { members } = inventCluster(6, named);
    expect(members.map(({ dataCentre }) => dataCentre)).toEqual(named);
    const byId = members.toSorted((a, b) => (a.id < b.id ? -1 : 1)).map(({ dataCentre }) => dataCentre);
    expect(byId).toEqual(['paris', 'berlin', 'paris', 'berlin', 'paris', 'berlin']);
  }
});
