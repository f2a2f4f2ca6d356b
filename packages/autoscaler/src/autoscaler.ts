import { DataCentresPolicy } from './data-centres.ts';
import { type AutoscalerOptions, withCurrentNames } from './deprecated.ts';
import { GroupPolicy } from './group-policy.ts';
import { type AutoscalerConfig, settle } from './options.ts';
import type { Decision, Situation } from './situation.ts';

/** Decides how many members a cluster needs, and in which data centre it gains or loses one. */
export class Autoscaler {
  readonly #whole: GroupPolicy;
  readonly #byCentre: DataCentresPolicy;

  /** @throws RangeError */
  constructor(options: AutoscalerConfig | AutoscalerOptions) {
    const settled = settle(withCurrentNames(options));
    this.#whole = new GroupPolicy(settled);
    this.#byCentre = new DataCentresPolicy(settled);
  }

  /** Call this about once a second. */
  decide(situation: Situation): Decision {
    const { dataCentres = [] } = situation;
    return dataCentres.length === 0 ? this.#whole.decide(situation) : this.#byCentre.decide(situation, dataCentres);
  }
}
