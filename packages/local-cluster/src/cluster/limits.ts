/** The allowed sizes and ports of a local cluster. */

interface Limits {
  readonly from: number;
  readonly to: number;
}

const maxNodes = 32;

/** Ports below 1024 need a privilege. Above the last port, the largest cluster would not fit. */
export const clusterLimits: { readonly nodes: Limits; readonly port: Limits } = {
  nodes: { from: 1, to: maxNodes },
  port: { from: 1024, to: 65_535 - maxNodes },
};
