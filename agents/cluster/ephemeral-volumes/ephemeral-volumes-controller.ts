/**
 * Creates the claims of generic ephemeral volumes. The garbage collector deletes them with their
 * pods.
 */

import { isAlreadyExists } from '../../../src/client/errors.ts';
import { runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { PersistentVolumeClaim, Pod } from '../../common/kinds.ts';
import { controllerOf, controllerReference, isControlledBy } from '../../common/owners.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';

const NAME = 'ephemeral-volumes';

type EphemeralVolume = { readonly volume: string; readonly claim: PersistentVolumeClaim };

/** Creates the controller of ephemeral volumes. */
export function createEphemeralVolumesController(deps: ControllerDeps) {
  return controller(
    deps,
    { name: NAME, component: 'ephemeral_volume', account: 'ephemeral-volume-controller' },
    (context) =>
      runReconciler({
        ...context,
        name: NAME,
        watches: [
          {
            kind: 'Pod',
            keys: keysOfPod,
            filter: ({ type }) => type === 'added',
            prefilter: ['ephemeral'],
          },
          // Create a pod's claim again if it is deleted too early. Also sees the deletion of a
          // conflicting claim that a pod of the same name owned.
          {
            kind: 'PersistentVolumeClaim',
            keys: ownersOf,
            filter: ({ type }) => type === 'deleted',
          },
        ],
        reconcile: (key) => reconcile(context, key),
      }).stopped,
  );
}

function keysOfPod({ metadata, spec }: Pod): readonly string[] {
  const has = (spec.volumes ?? []).some(({ ephemeral }) => ephemeral !== undefined);
  return has ? [`${metadata.namespace}/${metadata.name}`] : [];
}

function ownersOf(claim: PersistentVolumeClaim): readonly string[] {
  const owner = controllerOf(claim);
  return owner?.kind === 'Pod' ? [`${claim.metadata.namespace}/${owner.name}`] : [];
}

async function reconcile(
  { client, events }: ControllerContext,
  key: string,
): Promise<ReconcileResult> {
  const [namespace = '', name = ''] = key.split('/');
  const pod = client.informer('Pod').get({ namespace, name });
  if (pod === undefined || pod.metadata.deletionTimestamp !== undefined) return { kind: 'done' };
  const fail = (volume: string, why: string): ReconcileResult => {
    const subject = { apiVersion: 'v1', kind: 'Pod', metadata: pod.metadata };
    events.event(subject, 'Warning', 'FailedBinding', `ephemeral volume ${volume}: ${why}`);
    return { kind: 'retry', reason: why };
  };
  for (const { volume, claim } of ephemeralClaims(pod)) {
    const key = { namespace, name: claim.metadata.name };
    const found = client.informer('PersistentVolumeClaim').get(key);
    const foreign = found === undefined ? undefined : claimConflict(found, pod);
    if (foreign !== undefined) return fail(volume, foreign);
    if (found !== undefined) continue;
    try {
      await client.create('PersistentVolumeClaim', claim);
    } catch (error) {
      if (isAlreadyExists(error)) return { kind: 'retry', reason: messageOf(error) };
      return fail(volume, `create PVC ${claim.metadata.name}: ${messageOf(error)}`);
    }
  }
  return { kind: 'done' };
}

/**
 * One claim per ephemeral volume, named after pod and volume. The pod owns the claim, so the claim
 * is deleted with the pod.
 */
function ephemeralClaims(pod: Pod): readonly EphemeralVolume[] {
  const { namespace, name } = pod.metadata;
  const reference = controllerReference(pod, 'v1', 'Pod');
  return (pod.spec.volumes ?? []).flatMap(({ name: volume, ephemeral }) => {
    const template = ephemeral?.volumeClaimTemplate;
    if (template === undefined) return [];
    const { labels, annotations } = template.metadata ?? {};
    const metadata = {
      name: `${name}-${volume}`,
      namespace,
      ...(labels === undefined ? {} : { labels }),
      ...(annotations === undefined ? {} : { annotations }),
      ownerReferences: [reference],
    };
    return [{ volume, claim: { metadata, spec: template.spec } }];
  });
}

/** Why an existing claim with that name cannot be used; undefined if it belongs to the pod. */
function claimConflict(claim: PersistentVolumeClaim, pod: Pod): string | undefined {
  if (isControlledBy(claim, pod)) return undefined;
  const { namespace, name } = pod.metadata;
  return `PVC ${namespace}/${claim.metadata.name} was not created for pod ${namespace}/${name} (pod is not owner)`;
}
