/** The refusals that members send to each other. */
import type { Refusal } from '@kv/wire';

/** Members go by the code alone: a message is for people who look on. */
export function refusal(code: string, message = ''): Refusal {
  return { type: 'error', code, message };
}

/** The code of what was not asked or not told, because too much waits to be sent to the member. */
export const busy = 'BUSY';

/** Why a request failed whose answer did not come in time. */
export const deadlinePassed = 'DEADLINE';
