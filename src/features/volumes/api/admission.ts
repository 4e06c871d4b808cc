/** Admission of ReplicatedVolumes, and of the StorageClasses and claims that lead to them. */

import { barrier } from '../../../api/admission/look-up.ts';
import {
  type AdmissionPlugin,
  type AdmissionRequest,
  refuse,
  warnOnce,
  writing,
} from '../../../api/admission/types.ts';
import { nodeOf } from '../../../api/auth/authorizer.ts';
import { invalid, subjectOf } from '../../../api/status.ts';
import { cidrContains } from '../../../lib/ip.ts';
import { sameMeaning } from '../../../resources/common/equality.ts';
import { storageClassOf } from '../../../resources/core/volumes/storage.ts';
import type {
  Node,
  PersistentVolumeClaim,
  StatefulSet,
  StorageClass,
} from '../../../resources/generated/kinds.ts';
import { SIZE_BYTES_MAX } from '../../../resources/storage/replicated/limits.ts';
import {
  classErrors,
  requestedBytes,
  specFor,
} from '../../../resources/storage/replicated/parameters.ts';
import {
  copyOn,
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
  type VolumeStatus,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import type { FieldError } from '../../../resources/types.ts';
import { objectKey, resourcePrefix } from '../../../store/keys.ts';
import { isTransitionOf } from '../kinds/node-writes.ts';
import { statusErrors, volumeErrors } from '../kinds/validation.ts';

const VOLUMES = { group: 'skein.io', plural: 'replicatedvolumes' };

const volumes: AdmissionPlugin = {
  name: 'ReplicatedVolumes',
  handles: ({ kind }, operation) =>
    kind.custom?.definition === REPLICATED_VOLUMES && operation !== 'delete',
  validate(request) {
    const old = request.old as ReplicatedVolume | undefined;
    refuseInvalid(request, volumeErrors(request.object as ReplicatedVolume, old));
  },
  validateSubresource(request) {
    const { status } = request.object as ReplicatedVolume;
    if (status === undefined) refuse(request, 'status is required: it records where the data is');
    refuseInvalid(request, statusErrors(status));
    const node = nodeOf(request.context.user);
    if (node !== undefined) checkNodeWrite(request, node, status);
  },
};

/**
 * Refuses to delete the CRD while volumes exist. Otherwise `kubectl delete crd --all` would delete
 * the data of every volume.
 */
const definition: AdmissionPlugin = {
  name: 'ReplicatedVolumeDefinition',
  handles: writing('apiextensions.k8s.io', 'CustomResourceDefinition', 'delete'),
  async validate(request) {
    if (request.object.metadata.name !== REPLICATED_VOLUMES) return;
    await barrier(request);
    if (request.verbs.store.count(resourcePrefix(VOLUMES.group, VOLUMES.plural)) === 0) return;
    refuse(
      request,
      'the data of all replicated volumes would be deleted with it; first delete their claims and snapshots',
    );
  },
};

const classes: AdmissionPlugin = {
  name: 'ReplicatedClasses',
  handles: writing('storage.k8s.io', 'StorageClass', 'create', 'update'),
  validate(request) {
    const given = request.object as StorageClass;
    const old = request.old as StorageClass | undefined;
    if (given.provisioner !== REPLICATED_DRIVER) return;
    // Parameters are immutable, so an update is validated only if it changes mountOptions. A class
    // that was stored without validation (by release 0.3.0) must remain editable.
    if (old && sameMeaning(given.mountOptions, old.mountOptions)) return;
    refuseInvalid(request, classErrors(given));
  },
};

const claims: AdmissionPlugin = {
  name: 'ReplicatedClaims',
  handles: writing('', 'PersistentVolumeClaim', 'create', 'update'),
  validate(request) {
    const claim = request.object as PersistentVolumeClaim;
    const old = request.old as PersistentVolumeClaim | undefined;
    if (old === undefined) return warnOfClaim(request, claim);
    const isTooLarge = requestedBytes(claim) > Math.max(SIZE_BYTES_MAX, requestedBytes(old));
    if (isTooLarge && replicatedClassOf(request, claim)) {
      refuse(request, 'spec.resources.requests.storage: a replicated volume grows to at most 1Ti');
    }
  },
};

const claimTemplates: AdmissionPlugin = {
  name: 'ReplicatedClaimTemplates',
  handles: writing('apps', 'StatefulSet', 'create'),
  validate(request) {
    const { volumeClaimTemplates = [] } = (request.object as StatefulSet).spec;
    for (const claim of volumeClaimTemplates) warnOfClaim(request, claim);
  },
};

/** The admission plugins of this feature. They are always enabled. */
export const REPLICATED_VOLUME_PLUGINS = [volumes, definition, classes, claims, claimTemplates];

/**
 * Restricts the status that a node may write. A worker is not trusted with the other copies, nor
 * with the disks and networks of their nodes.
 */
function checkNodeWrite(request: AdmissionRequest, node: string, next: VolumeStatus): void {
  const { spec, status: old } = request.old as ReplicatedVolume;
  const { store, settings } = request.verbs;
  const { clusterId, isUntrusted } = settings;
  // While a volume is in doubt, a node can add itself to the copies by reporting a file, and would
  // later receive all the data. An untrusted node must not get a copy that way.
  if (old === undefined || (copyOn(old, node) === undefined && isUntrusted(node))) {
    refuse(request, `node "${node}" has no copy of this volume`);
  }
  if (!isTransitionOf({ node, cluster: clusterId || old.cluster }, old, next)) {
    refuse(request, `node "${node}" can only make one transition of its own copy or session`);
  }
  // The other nodes extend their copies to `deviceBytes`, so an untrusted node must not raise it
  // freely. A clone may exceed its own spec, because its source may have grown in the meantime.
  const source = store.get(objectKey({ ...VOLUMES, name: spec.source ?? '' }))?.object as
    | ReplicatedVolume
    | undefined;
  const bytesMax = Math.max(spec.sizeBytes, old.deviceBytes, source?.status?.deviceBytes ?? 0);
  if (next.deviceBytes > bytesMax && isUntrusted(node)) {
    refuse(request, `node "${node}" cannot raise status.deviceBytes above spec.sizeBytes`);
  }
  const address = copyOn(next, node)?.receiver?.address;
  if (address === undefined || address === copyOn(old, node)?.receiver?.address) return;
  const key = objectKey({ group: '', plural: 'nodes', name: node });
  const { podCIDRs = [] } = (store.get(key)?.object as Node | undefined)?.spec ?? {};
  if (podCIDRs.some((cidr) => cidrContains(cidr, address))) return;
  refuse(request, `node "${node}" can only announce an address in its podCIDRs, not ${address}`);
}

/**
 * Warns if no volume can be provisioned for the claim. The claim is not refused, because it may
 * still bind an existing volume.
 */
function warnOfClaim(request: AdmissionRequest, claim: PersistentVolumeClaim): void {
  const storageClass = replicatedClassOf(request, claim);
  if (storageClass === undefined || claim.spec.volumeName) return;
  const outcome = specFor(claim, storageClass);
  if (outcome.kind === 'spec') return;
  const { name } = claim.metadata;
  warnOnce(
    request.context,
    `no volume will be created for the claim "${name}": ${outcome.message}`,
  );
}

function replicatedClassOf(
  { verbs }: AdmissionRequest,
  claim: PersistentVolumeClaim,
): StorageClass | undefined {
  const name = storageClassOf(claim);
  if (!name) return undefined;
  const key = objectKey({ group: 'storage.k8s.io', plural: 'storageclasses', name });
  const found = verbs.store.get(key)?.object as StorageClass | undefined;
  return found?.provisioner === REPLICATED_DRIVER ? found : undefined;
}

function refuseInvalid({ target, object }: AdmissionRequest, errors: readonly FieldError[]): void {
  if (errors.length > 0) throw invalid(subjectOf(target), object.metadata.name, errors);
}
