import { expect, it } from 'vitest';
import { ReadOperation, RegisterRead, Voters } from './index.ts';

it('still hedges a read with standIn', () => {
  const read = new ReadOperation({ replicas: ['a', 'b', 'c'], needed: 2, epoch: 1 }, 0);
  read.start();
  expect(read.standIn()).toEqual([{ type: 'fetch', from: 'c', want: 'value' }]);
});

it('still hedges the read of a register with standIn', () => {
  const read = new RegisterRead(new Voters(['a', 'b', 'c']));
  read.start();
  for (const voter of ['b', 'c']) read.receive(voter, { accepted: { ballot: { counter: 1, proposer: 'p' } } });
  expect(read.standIn()).toEqual([{ type: 'query', to: 'b', want: 'value' }]);
});
