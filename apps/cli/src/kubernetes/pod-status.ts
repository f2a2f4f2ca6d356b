/** Reads from the status of a pod whether its node runs, and why not. */

/** The fields of a Pod of the Kubernetes API that matter here. */
export interface PodResource {
  readonly metadata: { readonly name: string };
  readonly status?: Explained & {
    readonly phase?: string;
    readonly conditions?: readonly (Explained & { readonly type: string; readonly status: string })[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
    readonly containerStatuses?: readonly ContainerStatus[];
  };
}

interface Explained {
  readonly reason?: string;
  readonly message?: string;
}

interface ContainerStatus {
  readonly name: string;
  readonly state?: {
    readonly running?: object;
    readonly waiting?: Explained;
    readonly terminated?: Explained & { readonly exitCode: number };
  };
}

export interface PodStatus {
  /** `unscheduled`: no machine takes it. `failing`: Kubernetes reports an error. `starting`: it reports none. */
  readonly state: 'running' | 'starting' | 'unscheduled' | 'failing';
  /** Kubernetes' reason in one word, such as `Unschedulable` or `ImagePullBackOff`. */
  readonly reason: string;
  /** The reason with Kubernetes' message. */
  readonly description: string;
}

/** Every container waits for one of these reasons during an ordinary start. */
const ordinaryReasons = new Set(['ContainerCreating', 'PodInitializing']);

export function statusOf({ status = {} }: PodResource): PodStatus {
  const { phase = 'Pending', conditions = [], initContainerStatuses = [], containerStatuses = [] } = status;
  const unscheduled = conditions.find((each) => each.type === 'PodScheduled' && each.status === 'False');
  if (unscheduled !== undefined) return explain('unscheduled', unscheduled, phase);
  if (phase === 'Failed') return explain('failing', status, phase);
  if (containerStatuses.some(({ state }) => state?.running !== undefined)) return explain('running', {}, phase);
  for (const { name, state: { waiting, terminated } = {} } of [...initContainerStatuses, ...containerStatuses]) {
    const cause = waiting ?? (terminated?.exitCode === 0 ? undefined : terminated);
    if (cause === undefined) continue;
    const state = ordinaryReasons.has(cause.reason ?? '') ? 'starting' : 'failing';
    return explain(state, cause, phase, ` in the container ${name}`);
  }
  return explain(phase === 'Pending' ? 'starting' : 'running', {}, phase);
}

function explain(state: PodStatus['state'], { reason, message }: Explained, phase: string, place = ''): PodStatus {
  return { state, reason: reason ?? phase, description: `${reason ?? phase}${place}${message ? `: ${message}` : ''}` };
}
