import type { Gate } from '../../../security/gate.ts';
import type { Protection } from './status-schema.ts';

/** Returns the fields of the status that say when certificates and tokens expire. */
export function viewExpiries({ expiresAt, expiries }: Pick<Gate, 'expiresAt' | 'expiries'>): Protection {
  return {
    certificateExpires: expiresAt.toISOString(),
    expiring: expiries.expiring.map(({ kind, name, id, expiresMs }) => {
      return { kind, name, ...(id !== undefined && { id }), expires: new Date(expiresMs).toISOString() };
    }),
  };
}
