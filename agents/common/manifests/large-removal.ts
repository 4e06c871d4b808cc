/** Whether a change removes all or most of an application, and how its objects are named. Pure. */

import { isMost } from '../../../src/resources/common/removal.ts';

/** The keys of the objects that a change deletes, leaves in place, and makes. */
export type Effect = Readonly<Record<'removed' | 'staying' | 'added', readonly string[]>>;

export const WORKLOAD_KEY =
  /^\/(apps\/(deployments|statefulsets|daemonsets|replicasets)|batch\/cronjobs|core\/(pods|replicationcontrollers))\//;

/** Each stands for whole applications. */
const APPLICATION_KEY = /^\/(helm\.cattle\.io\/helmcharts|skein\.io\/bundles)\//;
/** These get a new name for each run. Holding the removal of an experiment would prolong its fault. */
const RUN_KEY =
  /^\/(batch\/jobs|chaos-mesh\.org|skein\.io\/(upgrades|backupruns|restores|nodechaos|gamedays))\//;
/** Named by a hash of their data, as kustomize does. */
const GENERATED_KEY = /^(\/core\/(?:configmaps|secrets))\/[^/]+(\/.+)-[a-z0-9]{10}$/;
const NAMES_SHOWN_MAX = 20;

/** New objects do not outweigh removed ones: a wrong file may well be larger than the right one. */
export function isLargeRemoval({ removed, staying, added }: Effect): boolean {
  const stemOf = (key: string): string => key.replace(GENERATED_KEY, '$1$2');
  const lasts = (key: string): boolean => !RUN_KEY.test(key);
  const isWorkload = (key: string): boolean => WORKLOAD_KEY.test(key);
  const next = [...staying, ...added];
  const stems = new Set(next.map(stemOf));
  const lost = removed.filter((key) => lasts(key) && !stems.has(stemOf(key)));
  return (
    lost.some((key) => APPLICATION_KEY.test(key)) ||
    (lost.some(isWorkload) && !next.some(isWorkload)) ||
    isMost(lost.length, [...removed, ...staying].filter(lasts).length)
  );
}

/** Such as `deployments shop/web, namespaces shop`. */
export function namesOf(keys: readonly string[]): string {
  const names = keys
    .slice(0, NAMES_SHOWN_MAX)
    .map((key) => key.replace(/^\/[^/]+\/([^/]+)\/+/, '$1 '));
  const more = keys.length - names.length;
  return `${names.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}
