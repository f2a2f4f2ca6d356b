/** Where nodes and clients are if a cluster has two data centres. */
export const dataCentres = ['near', 'far'] as const;
export type DataCentre = (typeof dataCentres)[number];

/** Of the nodes the last ones are far. */
export function centreOf(index: number, nodes: number): DataCentre {
  return index < Math.ceil(nodes / 2) ? 'near' : 'far';
}

/** @param name of a client, or of an operation, which begins with it */
export function homeOf(name: string): DataCentre {
  return Number(/^client-(\d+)/.exec(name)?.[1]) % 2 === 0 ? 'far' : 'near';
}
