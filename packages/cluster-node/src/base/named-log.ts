/** Names members in the log as status and receipts name them: an id says nothing to who reads it. */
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
