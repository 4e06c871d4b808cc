/**
 * ResourceQuota: a write charges the quota in its own transaction, on condition that the quota is
 * unchanged. Two writes cannot use the same remainder, and a failed write costs nothing. The quota
 * controller releases usage by recounting.
 */

import { chargeQuota } from '../../resources/core/quota/charge.ts';
import type { ResourceQuota } from '../../resources/generated/kinds.ts';
import type { StoredObject } from '../../store/types.ts';
import { encodeObject } from '../objects/encode.ts';
import { rulesOf } from './look-up.ts';
import type { AdmissionPlugin, AdmissionRequest } from './types.ts';
import { refuse } from './types.ts';

const PLURAL = 'resourcequotas';
/** Kinds whose usage may increase with an update. */
const GROWING: ReadonlySet<string> = new Set(['Service', 'PersistentVolumeClaim']);

export const resourceQuota: AdmissionPlugin = {
  name: 'ResourceQuota',
  handles: ({ kind, subresource }, operation) =>
    kind.namespaced &&
    (operation === 'create' ||
      subresource === 'resize' ||
      (operation === 'update' && kind.group === '' && GROWING.has(kind.kind))),
  validate(request) {
    const quotas = rulesOf(request.verbs, PLURAL, request.object);
    return quotas.length === 0 ? undefined : chargeUnderMutex(request);
  },
  /** An in-place resize of a pod that increases its resources. */
  validateSubresource(request) {
    if (request.target.subresource !== 'resize') return;
    for (const stored of rulesOf(request.verbs, PLURAL, request.object)) charge(request, stored);
  },
};

/**
 * All creates in a namespace write the same quotas: they run one after the other, so that none
 * fails because others keep winning the race. Creates through other nodes still race, and the
 * losers retry.
 */
async function chargeUnderMutex(request: AdmissionRequest): Promise<void> {
  const { verbs, context, object, onSettled } = request;
  if (onSettled !== undefined && context.dryRun !== true) {
    onSettled.push(await verbs.quotaMutex.take(object.metadata.namespace ?? '', context.signal));
  }
  for (const stored of rulesOf(verbs, PLURAL, object)) charge(request, stored);
}

function charge(request: AdmissionRequest, stored: StoredObject): void {
  const { verbs, target, object, old, checks, operations } = request;
  const quota = stored.object as ResourceQuota;
  const measured = { group: target.kind.group, plural: target.kind.plural };
  const charged = chargeQuota(quota, { measured, object, old, nowMs: verbs.clock.nowMs() });
  if (charged.kind === 'free') return;
  if (charged.kind === 'refused') refuse(request, charged.why);
  // Require an unchanged quota even if nothing is charged yet: a recount of the usage that starts
  // now must include this object.
  const { key, revision } = stored;
  checks.push({ key, is: 'at', revision });
  const kind = verbs.kindNamed('ResourceQuota');
  if (charged.used === undefined || kind === undefined) return;
  const spent = { ...quota, status: { ...quota.status, used: charged.used } };
  operations.push({ op: 'put', key, ...encodeObject(kind, spent) });
}
