/** Tells the operator how to bring back a server whose data folder is lost. */
import { ClusterNodeError } from '@kv/cluster-node';

const signsOfLoss: readonly string[] = ['IDENTITY_MISSING', 'STORAGE_MISSING', 'GENERATION_BEHIND'];

/** Returns a sentence to append to the error's message, or '' if the error is not about a lost folder. */
export function adviceOnLostFolder(error: unknown, node = 'NAME'): string {
  if (!(error instanceof ClusterNodeError) || !signsOfLoss.includes(error.code)) return '';
  const invited = `run kv invite --replace ${node}, and join with that invitation in a new directory`;
  return `. If the directory is lost, ${invited}. Without invitations, run kv node --join NODE-ADDRESS --replace ${node} --data NEW-DIR`;
}
