/**
 * Replaces member ids in log fields with the names that the status and receipts use, because ids mean nothing to an
 * operator.
 */
import type { Log, LogFields } from './ports.ts';

export function namedLog(log: Log, nameOf: (id: string) => string): Log {
  const shown = (field: string, value: unknown): unknown =>
    ['member', 'from'].includes(field) && typeof value === 'string' ? nameOf(value) : value;
  const named = (fields: LogFields): LogFields =>
    Object.fromEntries(Object.entries(fields).map(([field, value]) => [field, shown(field, value)]));
  return {
    info: (event, fields) => log.info(event, fields && named(fields)),
    warn: (event, fields) => log.warn(event, fields && named(fields)),
    error: (event, fields) => log.error(event, fields && named(fields)),
  };
}
