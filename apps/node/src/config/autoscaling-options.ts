/** The options of the autoscaler, which chooses the number of members. */
import { z } from 'zod';
import { parseDuration } from '../base/duration.ts';

const boundsForm = /^([1-9]\d{0,3})\.\.([1-9]\d{0,3})$/;
const maxMembers = 1024;

const bounds = z.string().transform((text, context) => {
  const [least, most] = (boundsForm.exec(text) ?? []).slice(1).map(Number);
  if (least !== undefined && most !== undefined && least <= most && most <= maxMembers) return { least, most };
  context.addIssue({ code: 'custom', message: 'must be two numbers of nodes such as 3..6' });
  return z.NEVER;
});

const time = z
  .string()
  .transform(parseDuration)
  .refine((ms) => ms > 0 && ms <= 86_400_000, { error: 'must be a time of at most 1d, such as 60s' });
/** Members measure their load once a second, and a decision needs at least ten measurements. */
const longTime = time.refine((ms) => !(ms < 10_000), { error: 'must be at least 10s' });

const percentForm = 'must be a percentage from 1 to 99, such as 60';
const percent = z
  .union([z.number(), z.string().regex(/^\d+ ?%?$/, percentForm)], { error: percentForm })
  .transform((given) => Number.parseFloat(String(given)))
  .pipe(z.int(percentForm).min(1, percentForm).max(99, percentForm));

export const autoscalingOptions = {
  autoscale: bounds.optional().meta({
    value: 'FROM..TO',
    description: 'the minimum and maximum number of nodes; the cluster chooses its size by its load',
  }),
  autoscaleCpu: percent.optional().meta({
    value: 'PERCENT',
    description: 'add nodes when their event-loop utilization exceeds this percentage: `60` if not given',
  }),
  autoscaleDisk: percent.optional().meta({
    value: 'PERCENT',
    description: 'add nodes when their disk usage exceeds this percentage: `70` if not given',
  }),
  autoscaleOperations: z.coerce
    .number({ error: 'must be a number of operations' })
    .positive('must be above 0')
    .optional()
    .meta({ value: 'N', description: 'add nodes when each has more operations a second than this' }),
  autoscaleLatency: time.optional().meta({
    value: 'TIME',
    description: 'add nodes when the 99th percentile of read latency exceeds this',
  }),
  autoscaleOutAfter: longTime.optional().meta({
    value: 'TIME',
    description: 'add nodes once overload has lasted this long; if not given: `60s`, or longer with big data',
  }),
  autoscaleInAfter: longTime.optional().meta({
    value: 'TIME',
    description:
      'remove a node once fewer have sufficed this long, ignoring recent peaks; if not given: `5m`, or longer with big data',
  }),
};
