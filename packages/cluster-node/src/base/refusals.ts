/** The refusals that members send to each other. */
import type { Refusal } from '@kv/wire';

/** Members act on the code alone. The message is for people. */
export function refusal(code: string, message = ''): Refusal {
  return { type: 'error', code, message };
}

/** The code for a request or reply that was not sent because the send queue to the member is full. */
export const busy = 'BUSY';

/** The code for a request whose reply did not arrive in time. */
export const deadlinePassed = 'DEADLINE';
