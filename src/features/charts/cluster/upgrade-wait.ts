/**
 * Waits for an upgrade to become ready, in place of helm's `--wait`. That flag requires every claim
 * to be bound, but the claim of a CronJob may wait a week for its first pod. Skein does the waiting
 * only for a release with such a claim.
 */

import { objectAt } from '../../../../agents/common/manifests/kept.ts';
import type { ObjectName } from '../../../../agents/common/manifests/object-api.ts';
import { sleep } from '../../../lib/async.ts';
import type { Clock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { Deployment, PersistentVolumeClaim, Pod } from '../../../resources/generated/kinds.ts';
import type { ChartPass } from './chart-pass.ts';
import { DeployedObjects } from './deployed-objects.ts';
import type { ReleaseRecord } from './history.ts';
import { documentsOf, nameOf } from './record-documents.ts';

const POLL_MS = 1000;
const AWAITED_CORE_KINDS = ['Pod', 'PersistentVolumeClaim', 'ReplicationController'];

/** True if the record has a claim that is not bound, and that none of its workloads mounts at once. */
export async function hasIdleClaim(
  pass: ChartPass,
  { manifest = '' }: ReleaseRecord,
): Promise<boolean> {
  const { objectApi, timeBudget, desired } = pass;
  const unbound: string[] = [];
  const mounted = new Set<string | undefined>();
  for await (const { object } of documentsOf(manifest, objectApi)) {
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    const { spec } = object as { spec?: Partial<Deployment['spec'] & Pod['spec']> };
    const volumes = (spec?.template?.spec ?? spec)?.volumes;
    if (Array.isArray(volumes) && spec?.replicas !== 0 && object.kind !== 'Job')
      for (const volume of volumes) mounted.add(volume?.persistentVolumeClaim?.claimName);
    if (object.kind !== 'PersistentVolumeClaim') continue;
    const id = nameOf(object, desired.namespace);
    const target = objectApi.find(id);
    const live = target && (objectAt(pass, target.key) as PersistentVolumeClaim | undefined);
    if (live?.status?.phase !== 'Bound') unbound.push(id.name);
  }
  return unbound.some((name) => !mounted.has(name));
}

/**
 * Waits for the newest revision to become ready. If it fails or times out, marks the revision as
 * failed and returns the reason, which may quote secret values.
 */
export async function awaitReady(pass: ChartPass, clock: Clock): Promise<string | undefined> {
  const { desired, history, signal } = pass;
  const endMs = clock.monotonicMs() + desired.timeoutMs;
  const { revision = 0 } = (await history.read()).at(-1) ?? {};
  let objects: DeployedObjects | undefined;
  const observe = async () => {
    objects ??= await DeployedObjects.read(
      pass,
      { ...desired, revision, ignoreRules: pass.ignoreRules },
      (await history.record(revision)).manifest ?? '',
    );
    return (await objects.observe([], (member) => isAwaited(pass, member))).trouble;
  };
  for (;;) {
    const trouble = await observe().catch((error: unknown) => {
      signal.throwIfAborted();
      return { isFinal: false, message: `its objects cannot be read: ${messageOf(error)}` };
    });
    if (trouble === undefined) return undefined;
    if (trouble.isFinal || clock.monotonicMs() >= endMs) {
      await history.markFailed(revision, 'NotReady');
      return `${trouble.isFinal ? '' : `after ${desired.timeoutMs / 1000} s, `}${trouble.message}`;
    }
    await sleep(POLL_MS, clock, signal);
  }
}

/**
 * True for the objects that Helm 3 waits for. Only they can cause a rollback; problems of other
 * objects appear in the condition Healthy. For example, waiting for a long Job would end it with a
 * rollback, and each retry would start it again.
 */
function isAwaited(pass: ChartPass, member: ObjectName): boolean {
  if (member.apiVersion === 'v1') return AWAITED_CORE_KINDS.includes(member.kind);
  const target = member.apiVersion === 'apps/v1' && pass.objectApi.find(member);
  if (!target) return false;
  return !(objectAt(pass, target.key) as Partial<Deployment> | undefined)?.spec?.paused;
}
