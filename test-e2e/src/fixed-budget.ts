/** The environment of nodes that must flush their memtables during a test, on any machine: the default budget follows its memory. */
export const fixedBudget: Readonly<Record<string, string>> = { KV_MEMORY_BUDGET: '256' };
