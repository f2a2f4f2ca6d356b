/** Names from earlier releases. New code must not use them. */
import type { AutoscalerConfig } from './options.ts';

/** @deprecated Use {@link AutoscalerConfig}, with `minMembers` and `maxMembers`. */
export interface AutoscalerOptions extends Omit<AutoscalerConfig, 'minMembers' | 'maxMembers'> {
  readonly least: number;
  readonly most: number;
}

/** Translates the option names of release 0.2.0. */
export function withCurrentNames(options: AutoscalerConfig | AutoscalerOptions): AutoscalerConfig {
  if ('minMembers' in options) return options;
  const { least, most, ...rest } = options;
  return { ...rest, minMembers: least, maxMembers: most };
}
