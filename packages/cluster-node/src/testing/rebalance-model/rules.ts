/** What keeps copies whole while they move. Without any one of these rules the model must find something lost, stale or unfinished. */
export const rules = [
  'a giver stops',
  'a giver goes by the epoch that it answers for',
  'a giver has the epoch on disk before it answers',
  'a giver erases only what was taken',
  'a giver compares with nobody any more',
  'a receiver answers only what it has taken',
  'a receiver looks once more',
  'a receiver takes the promises',
  'a receiver takes watermark and seals',
  'a receiver without its giver begins with a whole copy',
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
