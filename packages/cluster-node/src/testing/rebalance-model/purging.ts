/** How the owners forget deletions in the model: one of them seals the range, compares itself with the others, and raises the watermark. */
import { vacant } from '@kv/wire';
import type { ModelCluster } from './model-cluster.ts';
import type { Contents, ModelMember } from './model-member.ts';

type Step = { readonly type: 'seal' | 'compare' | 'raise'; readonly to: number };

export function purge(cluster: ModelCluster, driver: ModelMember): void {
  const { epoch } = driver.disk;
  const { owners } = epoch;
  if (!driver.isOwner || owners.includes(vacant)) return;
  const upTo = cluster.now;
  const { life } = driver;
  const others = owners.filter((owner) => owner !== driver.id);
  const steps: Step[] = [
    ...owners.map((to) => ({ type: 'seal', to }) as const),
    ...[...others, ...others].map((to) => ({ type: 'compare', to }) as const),
    ...[...others, driver.id].map((to) => ({ type: 'raise', to }) as const),
  ];
  const mayGoOn = (): boolean =>
    driver.life === life && (driver.isOwner || cluster.lacks('a giver compares with nobody any more'));
  const next = (): void => {
    // What it did itself is durable before it goes on.
    driver.flush(driver.disk);
    const step = steps.shift();
    if (step !== undefined && mayGoOn()) cluster.later(() => mayGoOn() && take(step));
  };
  const raise = (member: ModelMember): void => {
    cluster.forgotten += 1;
    member.raise(upTo);
  };
  const take = ({ type, to }: Step): void => {
    const own: Contents = driver.disk;
    const { watermark } = driver.disk.marks;
    if (to === driver.id) {
      if (type === 'seal') driver.seal(upTo);
      else raise(driver);
      next();
      return;
    }
    cluster.askOwner(to, epoch.epoch, {
      decide: (member) => {
        if (type === 'seal') member.seal(upTo);
        else if (type === 'raise') raise(member);
        else if (!member.merge(own, watermark)) return undefined;
        return { contents: member.disk, watermark: member.disk.marks.watermark };
      },
      answered: (reply) => {
        if (reply === undefined || !mayGoOn()) return;
        if (type !== 'compare' || driver.merge(reply.contents, reply.watermark)) next();
      },
      replan: () => undefined,
    });
  };
  next();
}
