import { CommandError } from '../../terminal/command-error.ts';

/** The error of a restore that would lack values. The restore keeps its progress. @param loss says which values */
export function lossNotAccepted(loss: string): CommandError {
  return new CommandError(`${loss}. To restore everything else, add --accept-data-loss`, 'DATA_LOSS');
}
