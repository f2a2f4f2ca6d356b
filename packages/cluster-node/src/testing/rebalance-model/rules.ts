/**
 * The rules that keep moving copies correct. Without any one of them, the model must find a lost write, a stale read or
 * a stuck move.
 */
export const rules = [
  'a sender stops',
  'a sender adopts the epoch that it answers for',
  'a sender has the epoch on disk before it answers',
  'a sender erases only what was taken',
  'a sender compares with nobody any more',
  'a receiver answers only what it has taken',
  'a receiver looks once more',
  'a receiver takes the promises',
  'a receiver takes watermark and seals',
  'a receiver without its sender begins with a whole copy',
  'a receiver fills a place from a majority',
  'a receiver fills a strong range from all who are left',
  'a receiver takes answers only to what it does now',
  'a receiver has its note on disk before it reports',
  'a range is fenced where it came to',
  'a death fences the keyspace',
  'another number of copies fences the keyspace',
  'a request is checked when it is decided',
  'a report counts for its own step',
  'a handed over place is never given back',
  'those who stay take what only a dropped copy has',
  'owners that have no majority take a dropped copy without a round',
] as const;

export type Rule = (typeof rules)[number];
