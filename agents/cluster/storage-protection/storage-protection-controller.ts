/**
 * Removes the protection finalizers of deleted PersistentVolumes, PersistentVolumeClaims and
 * VolumeAttributesClasses that are no longer in use.
 */

import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { unreachable } from '../../../src/lib/invariant.ts';
import {
  attributesClassesOf,
  claimsHeldBy,
  claimsOf,
  PROTECTION,
} from '../../../src/resources/common/protection.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  VolumeAttributesClass,
} from '../../common/kinds.ts';
import { ifFound } from '../../common/writes.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';
import { addVolumeIndexes, allUsersOf } from '../common/volume-index.ts';

const NAME = 'storage-protection';
/** Only few claims and volumes have a VolumeAttributesClass. */
const CLASS_FIELDS = [
  'volumeAttributesClassName',
  'currentVolumeAttributesClassName',
  'targetVolumeAttributesClassName',
];

type ProtectedObject = { readonly metadata: PersistentVolume['metadata'] };

/** Creates the storage protection controller. */
export function createStorageProtectionController(deps: ControllerDeps) {
  return controller(deps, { name: NAME, component: 'pvc-protection-controller' }, (context) => {
    addVolumeIndexes(context.client);
    return runReconciler({
      ...context,
      name: NAME,
      watches: [
        ...(['PersistentVolume', 'PersistentVolumeClaim', 'VolumeAttributesClass'] as const).map(
          (kind) => ({ kind, keys: ownKey(kind), filter: isGoing }),
        ),
        {
          kind: 'Pod',
          keys: claimKeys,
          filter: ({ type, object }) =>
            type === 'deleted' || object.metadata.deletionGracePeriodSeconds === 0,
          since: 'now',
        },
        {
          kind: 'PersistentVolumeClaim',
          keys: (claim) => classKeys(attributesClassesOf(claim)),
          prefilter: CLASS_FIELDS,
        },
        {
          kind: 'PersistentVolume',
          keys: ({ spec }) =>
            classKeys(spec.volumeAttributesClassName ? [spec.volumeAttributesClassName] : []),
          prefilter: CLASS_FIELDS,
        },
      ],
      reconcile: (key) => reconcile(context.client, key),
    }).stopped;
  });
}

type Protected = keyof typeof PROTECTION;
type Named = { readonly metadata: PersistentVolume['metadata'] };

/** Keys contain the kind: `PersistentVolumeClaim/default/data`. */
const keyOf = (kind: Protected, name: string, namespace = '') => `${kind}/${namespace}/${name}`;

const ownKey =
  (kind: Protected) =>
  ({ metadata }: Named): readonly string[] => [keyOf(kind, metadata.name, metadata.namespace)];

const claimKeys = (pod: Pod): readonly string[] =>
  claimsOf(pod).map((name) => keyOf('PersistentVolumeClaim', name, pod.metadata.namespace));

const classKeys = (names: readonly string[]): readonly string[] =>
  names.map((name) => keyOf('VolumeAttributesClass', name));

function isGoing({ object }: { readonly object: Named }): boolean {
  return object.metadata.deletionTimestamp !== undefined;
}

async function reconcile(client: Client, key: string): Promise<ReconcileResult> {
  const [kind, namespace = '', name = ''] = key.split('/') as [Protected, string?, string?];
  const place = namespace === '' ? { name } : { namespace, name };
  const object = client.informer(kind).get(place);
  if (object === undefined || !isGoing({ object })) return { kind: 'done' };
  const left = finalizersLeft(client, kind, object);
  if (left === undefined) return { kind: 'done' };
  const { uid, resourceVersion } = object.metadata;
  // Conditional on the resourceVersion.
  const body = { metadata: { uid, resourceVersion, finalizers: left } };
  await ifFound(client.patch(kind, place, { type: 'merge', body }));
  return { kind: 'done' };
}

function finalizersLeft(
  client: Client,
  kind: Protected,
  object: Named,
): readonly string[] | undefined {
  const claims = client.informer('PersistentVolumeClaim');
  switch (kind) {
    case 'PersistentVolume':
      return finalizersOfVolume(object as PersistentVolume);
    case 'PersistentVolumeClaim': {
      const claim = object as PersistentVolumeClaim;
      return finalizersOfClaim(claim, allUsersOf(client.informer('Pod'), claim));
    }
    case 'VolumeAttributesClass': {
      const volumes = client.informer('PersistentVolume').list();
      return finalizersOfClass(object as VolumeAttributesClass, claims.list(), volumes);
    }
    default:
      return unreachable(kind);
  }
}

/** The remaining finalizers of a deleted claim that no pod uses; undefined if nothing changes. */
function finalizersOfClaim(
  claim: PersistentVolumeClaim,
  pods: IteratorObject<Pod>,
): readonly string[] | undefined {
  const isUsed = pods.some((pod) => claimsHeldBy(pod).includes(claim.metadata.name));
  return isUsed ? undefined : without(claim, PROTECTION.PersistentVolumeClaim);
}

/** The remaining finalizers of a deleted volume that is not bound; undefined if nothing changes. */
function finalizersOfVolume(volume: PersistentVolume): readonly string[] | undefined {
  return volume.status?.phase === 'Bound'
    ? undefined
    : without(volume, PROTECTION.PersistentVolume);
}

/**
 * The remaining finalizers of a deleted class that neither a claim nor a volume uses; undefined if
 * nothing changes.
 */
function finalizersOfClass(
  attributes: VolumeAttributesClass,
  claims: readonly PersistentVolumeClaim[],
  volumes: readonly PersistentVolume[],
): readonly string[] | undefined {
  const { name } = attributes.metadata;
  const isUsed =
    claims.some((claim) => attributesClassesOf(claim).includes(name)) ||
    volumes.some(({ spec }) => spec.volumeAttributesClassName === name);
  return isUsed ? undefined : without(attributes, PROTECTION.VolumeAttributesClass);
}

function without({ metadata }: ProtectedObject, finalizer: string): readonly string[] | undefined {
  const { deletionTimestamp, finalizers = [] } = metadata;
  if (deletionTimestamp === undefined || !finalizers.includes(finalizer)) return undefined;
  return finalizers.filter((one) => one !== finalizer);
}
