/** Exports of earlier releases that have moved to `@kv/admin-client`. */
import * as admin from '@kv/admin-client';
import { asLocalClusterError } from './cluster/errors.ts';

/** @deprecated Import it from `@kv/admin-client`. */
export const askToLeave: typeof admin.askToLeave = (...args) => admin.askToLeave(...args).catch(asLocalClusterError);

/** @deprecated Import it from `@kv/admin-client`. */
export const askToRecover: typeof admin.askToRecover = (...args) =>
  admin.askToRecover(...args).catch(asLocalClusterError);

/** @deprecated Import it from `@kv/admin-client`. */
export const fetchOutlook: typeof admin.fetchOutlook = admin.fetchOutlook;

/** @deprecated Import it from `@kv/admin-client`. */
export const parseStatus: typeof admin.parseStatus = admin.parseStatus;
