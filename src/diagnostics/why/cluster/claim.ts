/** Explains why a PersistentVolumeClaim waits, in the order of the binder's decisions. */

import { isDynamic } from '../../../../agents/cluster/common/provisioners.ts';
import { claimKeysOf } from '../../../../agents/cluster/common/volume-index.ts';
import {
  isDelayed,
  isReservedFor,
  whyMismatched,
} from '../../../../agents/common/volume-matching.ts';
import { keyOf } from '../../../client/keys.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { didYouMean } from '../../../lib/near-miss.ts';
import {
  nodeOfLocalVolume,
  SELECTED_NODE,
  storageClassOf,
} from '../../../resources/core/volumes/storage.ts';
import type {
  PersistentVolumeClaim as Claim,
  PersistentVolume,
  StorageClass,
} from '../../../resources/generated/kinds.ts';
import { deletionFor } from '../../../resources/storage/deleted-volumes.ts';
import { specFor } from '../../../resources/storage/replicated/parameters.ts';
import { REPLICATED_DRIVER } from '../../../resources/storage/replicated/replicated-volume.ts';
import { kubectl, shell } from '../common/commands.ts';
import { causedBy, diagnose, type Finding, fine, isFault, isNew } from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { eventsOf, lookUp, mayReadAll, readable, warningsOf } from '../common/lookups.ts';
import { listOf, refOf, refTo, titleOf } from '../common/refs.ts';
import { evaluateBound, mayBeUnusable } from './bound-claim.ts';
import { explainCopies, explainTooFewNodes, replicatedNameOf } from './copies.ts';
import { explainRecreated, keptFor, mayHaveKept, undeletions } from './kept-volumes.ts';

const VOLUMES_MAX = 5;
const DEFAULT_CLASS = 'storageclass.kubernetes.io/is-default-class=true';
const LIST_VOLUMES = shell('kubectl', 'get', 'persistentvolumes');

export const claimExplainer: Explainer<Claim> = {
  mayHaveProblem: (claim, world) =>
    claim.status?.phase !== 'Bound' || mayHaveKept(claim, world) || mayBeUnusable(claim, world),
  *explain(claim, world) {
    const finding = yield* withKeptData(yield* evaluate(claim, world), claim, world);
    const evidence = [...(finding.evidence ?? []), ...warningsOf(world, claim)];
    return diagnose(claim, { ...finding, evidence });
  },
};

/**
 * Adds advice on data that nodes still keep from a deleted claim of the same name. That data
 * expires, so the advice takes precedence over other warnings and remedies.
 */
function* withKeptData(finding: Finding, claim: Claim, world: World): Steps<Finding> {
  const kept = yield* keptFor(claim, world);
  if (claim.metadata.deletionTimestamp) return finding;
  if (!isFault(finding) || finding.severity === 'warning')
    return (yield* explainRecreated(claim, kept, world)) ?? finding;
  if (claim.status?.phase === 'Bound') return finding;
  return { ...finding, remedies: [...undeletions(kept), ...(finding.remedies ?? [])] };
}

function* evaluate(claim: Claim, world: World): Steps<Finding> {
  const { volumeName } = claim.spec;
  if (claim.metadata.deletionTimestamp) return yield* evaluateDeleted(claim, world);
  if (claim.status?.phase === 'Bound') return yield* evaluateBound(claim, world);
  if (claim.status?.phase === 'Lost') return lost(claim);
  if (volumeName) return evaluateRequested(claim, volumeName, world);
  const name = storageClassOf(claim);
  if (name === undefined) return yield* noDefaultClass(claim, world);
  if (name === '') return yield* evaluateVolumes(claim, world);
  const storageClass = lookUp(world, 'StorageClass', { name });
  if (storageClass === 'missing') return yield* noClass(claim, name, world);
  if (storageClass === 'hidden') return evaluateByEvents(claim, world);
  if (!isDynamic(storageClass)) return yield* evaluateVolumes(claim, world, storageClass);
  const ofCopies =
    storageClass.provisioner === REPLICATED_DRIVER &&
    (yield* evaluateCopies(claim, storageClass, world));
  if (ofCopies) return ofCopies;
  if (isDelayed(storageClass) && !claim.metadata.annotations?.[SELECTED_NODE])
    return waitsForPod(claim);
  return yield* evaluateProvisioning(claim, storageClass, world);
}

/** A claim that waits for a replicated volume, which exists before its PersistentVolume does. */
function* evaluateCopies(
  claim: Claim,
  storageClass: StorageClass,
  world: World,
): Steps<Finding | undefined> {
  const effect = `${titleOf(claim)} has no volume`;
  const outcome = specFor(claim, storageClass);
  if (outcome.kind === 'refused') {
    const command = kubectl('delete', refOf(claim));
    const remedies = [{ text: 'Delete the claim, and create it anew with that change', command }];
    const cause = `${effect}: ${outcome.message}`;
    return { severity: 'error', reason: 'ProvisioningFailed', cause, remedies };
  }
  const { sizeBytes } = outcome.spec;
  const mayBeSmaller = (claim.spec.dataSourceRef ?? claim.spec.dataSource) === undefined;
  return (
    (yield* explainCopies(`pvc-${claim.metadata.uid}`, effect, world)) ??
    (yield* explainTooFewNodes(effect, { sizeBytes, holders: [], mayBeSmaller }, world))
  );
}

function* evaluateDeleted(claim: Claim, world: World): Steps<Finding> {
  const pods = yield* readable(world, 'Pod', claim.metadata.namespace);
  const users = pods.filter((pod) => claimKeysOf(pod).includes(keyOf(claim)));
  const user = users.find(({ metadata }) => !metadata.deletionTimestamp);
  if (!user) return fine('Terminating', `${titleOf(claim)} is being deleted`);
  const { volumeName: name = '' } = claim.spec;
  const volume = lookUp(world, 'PersistentVolume', { name });
  const isKept =
    typeof volume !== 'string' &&
    volume.spec.persistentVolumeReclaimPolicy === 'Delete' &&
    (nodeOfLocalVolume(volume) || replicatedNameOf(volume)) &&
    deletionFor(volume, world.nowMs);
  return {
    severity: 'warning',
    reason: 'ClaimInUse',
    cause: `${titleOf(claim)} cannot be deleted while pod ${listOf(users.map(keyOf))} uses it`,
    remedies: [
      {
        text: 'The deletion cannot be cancelled, so copy what you need. Then delete the pod. That deletes the claim too, with its data unless the volume is retained',
        command: kubectl('delete', refOf(user)),
      },
      ...(isKept
        ? [
            {
              text: 'If the deletion was a mistake, bring the data back afterwards, while Skein still keeps the deleted volume',
              command: shell('skein', 'volume', 'undelete', name, '--replace'),
            },
          ]
        : []),
    ],
  };
}

function lost(claim: Claim): Finding {
  return {
    severity: 'error',
    reason: 'VolumeLost',
    cause: `${titleOf(claim)} has lost its volume ${claim.spec.volumeName}, which was deleted or belongs to another claim`,
    remedies: [
      { text: 'If the data still exists, create the PersistentVolume again under that name' },
      {
        text: 'Otherwise delete the claim and create a new one',
        command: kubectl('delete', refOf(claim)),
      },
    ],
  };
}

function evaluateRequested(claim: Claim, name: string, world: World): Finding {
  const volume = lookUp(world, 'PersistentVolume', { name });
  if (volume === 'hidden') return evaluateByEvents(claim, world);
  const why = volume === 'missing' ? 'it does not exist' : whyUnfit(volume, claim);
  if (!why) return fine('Binding', `${titleOf(claim)} is being bound to volume ${name}`);
  return {
    severity: 'error',
    reason: 'VolumeMismatch',
    cause: `${titleOf(claim)} cannot have the volume ${name} that it names: ${why}`,
    remedies: [
      {
        text: 'Provide that volume, or create the claim again with another spec.volumeName',
        command: LIST_VOLUMES,
      },
    ],
  };
}

function* noDefaultClass(claim: Claim, world: World): Steps<Finding> {
  const [first] = yield* readable(world, 'StorageClass');
  const command = first && kubectl('annotate --overwrite', refOf(first), DEFAULT_CLASS);
  return {
    severity: 'error',
    reason: 'NoDefaultStorageClass',
    cause: `${titleOf(claim)} names no StorageClass, and the cluster has no default one`,
    remedies: [
      { text: 'Make a class the default; the claim then gets it', ...(command && { command }) },
    ],
  };
}

function* noClass(claim: Claim, name: string, world: World): Steps<Finding> {
  const names = (yield* readable(world, 'StorageClass')).map(keyOf);
  return {
    severity: 'error',
    reason: 'StorageClassNotFound',
    cause: `${titleOf(claim)} asks for StorageClass ${name}, which does not exist${didYouMean(name, names)}`,
    evidence: [{ text: `StorageClasses: ${listOf(names) || 'none'}` }],
    remedies: [
      {
        text: 'Create the class. Or, since storageClassName is immutable, delete the claim and create it anew',
        command: kubectl('delete', refOf(claim)),
      },
    ],
  };
}

/** A claim that only an existing volume can satisfy. */
function* evaluateVolumes(claim: Claim, world: World, storageClass?: StorageClass): Steps<Finding> {
  if (!mayReadAll(world, 'PersistentVolume')) return evaluateByEvents(claim, world);
  const volumes = (yield* readable(world, 'PersistentVolume')).filter(
    (volume) => (storageClassOf(volume) ?? '') === storageClassOf(claim),
  );
  if (
    volumes.some((volume) => !whyUnfit(volume, claim)) &&
    (isDelayed(storageClass) || isNew(world, claim))
  )
    return waitsForPod(claim);
  const evidence = volumes.slice(0, VOLUMES_MAX).map((volume) => ({
    text: `volume ${keyOf(volume)}: ${whyUnfit(volume, claim) ?? "the claim's selector does not match"}`,
    object: refOf(volume),
  }));
  const { resources, accessModes = [] } = claim.spec;
  const wanted = `${resources?.requests?.['storage']}, ${accessModes.join(' and ')}`;
  return {
    severity: 'error',
    reason: 'NoMatchingVolume',
    cause: `No PersistentVolume matches ${titleOf(claim)} (${wanted}), and no provisioner creates one${evidence[0] ? `; ${evidence[0].text}` : ''}`,
    evidence,
    remedies: [
      {
        text: 'Create a matching volume, or use a class with a provisioner',
        command: LIST_VOLUMES,
      },
    ],
  };
}

function* evaluateProvisioning(
  claim: Claim,
  storageClass: StorageClass,
  world: World,
): Steps<Finding> {
  const selected = claim.metadata.annotations?.[SELECTED_NODE];
  const node = selected ? yield* world.explain(refTo('Node', undefined, selected)) : undefined;
  if (node && isFault(node) && node.severity !== 'warning')
    return causedBy(node, `${titleOf(claim)} gets no volume`);
  const reported = evaluateByEvents(claim, world);
  const isBuiltIn = storageClass.provisioner === REPLICATED_DRIVER;
  if (isFault(reported) || isBuiltIn || isNew(world, claim)) return reported;
  return {
    severity: 'error',
    reason: 'NoProvisioner',
    cause: `${titleOf(claim)} gets no volume: the provisioner ${storageClass.provisioner} of ${titleOf(storageClass)} does not answer`,
    remedies: [{ text: 'Install or start that provisioner', command: 'kubectl get csidrivers' }],
  };
}

/** Judges a claim by the last Event from the binder or provisioner. */
function evaluateByEvents(claim: Claim, world: World): Finding {
  const last = eventsOf(world, claim).find(({ reason }) => reason !== 'ExternalProvisioning');
  if (last?.type !== 'Warning')
    return fine(
      'Pending',
      `${titleOf(claim)} waits for its volume${last ? `: ${last.message}` : ''}`,
    );
  const [, sizeMin] = /storage: request at least ([\w.]+)/.exec(last.message ?? '') ?? [];
  const remedy = sizeMin
    ? {
        text: `Delete the claim, and create it again with a request of at least ${sizeMin}`,
        command: kubectl('delete', refOf(claim)),
      }
    : {
        text: 'Create the claim anew with a class that can serve it',
        command: 'kubectl get storageclasses',
      };
  return {
    severity: 'error',
    reason: 'ProvisioningFailed',
    cause: `${titleOf(claim)} gets no volume: ${last.message}`,
    remedies: [remedy],
  };
}

function waitsForPod(claim: Claim): Finding {
  const cause = `${titleOf(claim)} gets its volume when a pod that uses it is scheduled`;
  return fine('WaitForFirstConsumer', cause);
}

function whyUnfit(volume: PersistentVolume, claim: Claim): string | undefined {
  if (!volume.spec.claimRef || isReservedFor(volume, claim)) return whyMismatched(volume, claim);
  return volume.status?.phase === 'Released'
    ? 'it is Released, and keeps the claimRef of a deleted claim'
    : 'it belongs to another claim';
}
