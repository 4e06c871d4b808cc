/**
 * Decides the next step of a PersistentVolumeClaim. Pure; messages and reasons are upstream's, as
 * users and tools know them.
 */

import { compareQuantities, quantityOf } from '../../../src/resources/common/quantity.ts';
import {
  BIND_COMPLETED,
  LOCAL_PROVISIONER,
  nodeOfLocalVolume,
  requestedStorage,
  SELECTED_NODE,
  storageClassOf,
} from '../../../src/resources/core/volumes/storage.ts';
import { findForeignSetting } from '../../../src/resources/foreign/object-settings.ts';
import { REPLICATED_DRIVER } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { awaitsNodes } from '../../../src/resources/storage/restored-claims.ts';
import { isSizedLocal } from '../../../src/resources/storage/sized-local.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  StorageClass,
} from '../../common/kinds.ts';
import {
  findVolume,
  isDelayed,
  isReservedFor,
  whyMismatched,
} from '../../common/volume-matching.ts';
import type { Provisioner } from '../common/provisioners.ts';
import { needOf, type VolumeNeed } from '../common/volume-room.ts';

/** Reason and message of an event. */
export type Note = {
  readonly type: 'Normal' | 'Warning';
  readonly reason: string;
  readonly message: string;
};

export type ClaimDecision =
  | { readonly kind: 'nothing' }
  /** Bind claim and volume to each other; existing references are kept. */
  | { readonly kind: 'bind'; readonly volume: PersistentVolume }
  /** The claim waits, or has lost its volume. */
  | { readonly kind: 'report'; readonly phase: 'Pending' | 'Lost'; readonly note?: Note }
  | { readonly kind: 'tell'; readonly note: Note }
  /** It has no storage class, and a default class exists now. */
  | { readonly kind: 'classify'; readonly storageClass: string }
  /** Request a volume from `provisioner`, on `node` if given. */
  | {
      readonly kind: 'provision';
      readonly provisioner: string;
      readonly node?: string;
      readonly note?: Note;
    }
  /** The selected node cannot provision its volume: the scheduler chooses again. */
  | { readonly kind: 'reschedule' }
  /**
   * Raise the claim's capacity. Either its volume is a directory, which can have any size, or the
   * node has already expanded the volume.
   */
  | { readonly kind: 'grow'; readonly volume: PersistentVolume; readonly storage: string };

/** The cluster state for the decision on a claim. */
export interface ClaimView {
  volume(name: string): PersistentVolume | undefined;
  /** Candidate volumes: a superset of those that match the claim. */
  volumesFor(claim: PersistentVolumeClaim): readonly PersistentVolume[];
  storageClass(name: string): StorageClass | undefined;
  /** The default StorageClass. */
  defaultClass(): string | undefined;
  provisioner(storageClass: StorageClass): Provisioner;
  /** Unscheduled pods that use the claim. */
  waitingPods(claim: PersistentVolumeClaim): readonly Pod[];
  /** True if the node can provision volumes now. */
  isWell(node: string): boolean;
  /** The best node for a volume without a consumer. */
  nodeFor(storageClass: StorageClass, need: VolumeNeed | undefined): string | undefined;
  /** Why none of the ready nodes can create a volume; undefined if one can, or none is ready. */
  whyNowhere(need: VolumeNeed): string | undefined;
}

const NOTHING: ClaimDecision = { kind: 'nothing' };

/** The next step for a claim. */
export function decideClaim(claim: PersistentVolumeClaim, view: ClaimView): ClaimDecision {
  const { annotations = {}, deletionTimestamp } = claim.metadata;
  if (annotations[BIND_COMPLETED] !== undefined) return decideBound(claim, view);
  // A claim that is being deleted needs no volume, which would only have to be deleted again.
  if (deletionTimestamp !== undefined) return NOTHING;
  if (awaitsNodes(claim)) return NOTHING;
  if (claim.spec.volumeName) return decideRequested(claim, view);
  const name = storageClassOf(claim);
  const storageClass = name ? view.storageClass(name) : undefined;
  const delayed = isDelayed(storageClass);
  const volume = findVolume(claim, view.volumesFor(claim), { delayed });
  if (volume !== undefined) return { kind: 'bind', volume };
  const fallback = name === undefined ? view.defaultClass() : undefined;
  if (fallback !== undefined) return { kind: 'classify', storageClass: fallback };
  if (!name) {
    const message = 'no persistent volumes available for this claim and no storage class is set';
    return pending('Normal', 'FailedBinding', message);
  }
  if (storageClass === undefined) {
    const advice = findForeignSetting('storageClassName', name)?.advice;
    const message = `storageclass.storage.k8s.io "${name}" not found${advice ? `: ${advice}` : ''}`;
    return pending('Warning', 'ProvisioningFailed', message);
  }
  if (delayed && annotations[SELECTED_NODE] === undefined) {
    return waitForPod(claim, storageClass, view);
  }
  return decideProvisioning(claim, storageClass, view);
}

/** A claim with a volumeName. */
function decideRequested(claim: PersistentVolumeClaim, view: ClaimView): ClaimDecision {
  const { volumeName = '' } = claim.spec;
  const volume = view.volume(volumeName);
  if (volume === undefined) return { kind: 'report', phase: 'Pending' };
  if (volume.spec.claimRef !== undefined) {
    if (isReservedFor(volume, claim)) return { kind: 'bind', volume };
    const message = `volume "${volumeName}" already bound to a different claim.`;
    return pending('Warning', 'FailedBinding', message);
  }
  const mismatch = whyMismatched(volume, claim);
  if (mismatch === undefined) return { kind: 'bind', volume };
  const message = `Cannot bind to requested volume "${volumeName}": ${mismatch}`;
  return pending('Warning', 'VolumeMismatch', message);
}

/** A claim that was bound before. */
function decideBound(claim: PersistentVolumeClaim, view: ClaimView): ClaimDecision {
  const { volumeName = '' } = claim.spec;
  const volume = view.volume(volumeName);
  if (volume === undefined) {
    const what = volumeName === '' ? 'reference to PersistentVolume' : 'its PersistentVolume';
    const message = `Bound claim has lost ${what}. Data on the volume is lost!`;
    return lost('ClaimLost', message);
  }
  const { claimRef } = volume.spec;
  if (claimRef !== undefined && claimRef.uid !== claim.metadata.uid) {
    const message = 'Two claims are bound to the same volume, this one is bound incorrectly';
    return lost('ClaimMisbound', message);
  }
  if (claimRef === undefined || claim.status?.phase !== 'Bound') return { kind: 'bind', volume };
  const size = decideSize(claim, volume);
  return size.kind === 'nothing' ? decideAttributes(claim, volume) : size;
}

/** The resizer of a CSI driver applies a new attributes class; Skein's own volumes have none. */
function decideAttributes(
  { spec }: PersistentVolumeClaim,
  volume: PersistentVolume,
): ClaimDecision {
  const wanted = spec.volumeAttributesClassName;
  const hasDriver = volume.spec.csi !== undefined && volume.spec.csi.driver !== REPLICATED_DRIVER;
  if (!wanted || hasDriver || wanted === volume.spec.volumeAttributesClassName) return NOTHING;
  const message = `volume "${volume.metadata.name}" has no attributes to set; remove spec.volumeAttributesClassName`;
  return { kind: 'tell', note: { type: 'Warning', reason: 'VolumeModifyFailed', message } };
}

function decideSize(claim: PersistentVolumeClaim, volume: PersistentVolume): ClaimDecision {
  const storage = claim.spec.resources?.requests?.['storage'];
  const held = quantityOf(claim.status?.capacity?.['storage']);
  if (storage === undefined || compareQuantities(requestedStorage(claim), held) <= 0) {
    return NOTHING;
  }
  // The controller of replicated volumes expands the volume and reports the progress.
  if (volume.spec.csi?.driver === REPLICATED_DRIVER) return NOTHING;
  if (isSizedLocal(volume)) {
    const grown = volume.spec.capacity?.['storage'] ?? '0';
    if (compareQuantities(quantityOf(grown), held) > 0) {
      return { kind: 'grow', volume, storage: grown };
    }
    const message = `waiting for the node ${nodeOfLocalVolume(volume)} to expand the file system`;
    return { kind: 'tell', note: { type: 'Normal', reason: 'ExternalExpanding', message } };
  }
  if (nodeOfLocalVolume(volume) !== undefined) return { kind: 'grow', volume, storage };
  const message = 'waiting for an external controller to expand this PVC';
  return { kind: 'tell', note: { type: 'Normal', reason: 'ExternalExpanding', message } };
}

function waitForPod(
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  view: ClaimView,
): ClaimDecision {
  const names = view.waitingPods(claim).map(({ metadata }) => metadata.name);
  if (names.length === 0) {
    const message = 'waiting for first consumer to be created before binding';
    return pending('Normal', 'WaitForFirstConsumer', message);
  }
  // Report here if no node can create the volume. No provisioner sees the claim before the
  // scheduler has found a node, so no provisioner could report it.
  const need = needOf(claim, storageClass);
  const obstacle = need && (need.refusal ?? view.whyNowhere(need));
  if (obstacle !== undefined) return failed(storageClass, obstacle);
  const who = `pod${names.length > 1 ? 's' : ''} ${names.sort().join(',')}`;
  return pending('Normal', 'WaitForPodScheduled', `waiting for ${who} to be scheduled`);
}

function decideProvisioning(
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  view: ClaimView,
): ClaimDecision {
  const provisioner = view.provisioner(storageClass);
  if (provisioner.kind === 'none') {
    return pending('Warning', 'ProvisioningFailed', provisioner.message);
  }
  if (provisioner.kind === 'external') {
    return { kind: 'provision', provisioner: provisioner.name, note: waitingFor(provisioner.name) };
  }
  const unfit = provisioner.kind === 'local' ? unsupportedByDirectory(claim) : undefined;
  if (unfit !== undefined) return failed(storageClass, unfit);
  const selected = claim.metadata.annotations?.[SELECTED_NODE];
  const isUseful = selected !== undefined && view.isWell(selected);
  if (!isUseful && isDelayed(storageClass)) return { kind: 'reschedule' };
  if (provisioner.kind === 'replicated') {
    return { kind: 'provision', provisioner: REPLICATED_DRIVER };
  }
  const need = needOf(claim, storageClass);
  const node = isUseful ? selected : view.nodeFor(storageClass, need);
  if (node === undefined) {
    return failed(storageClass, (need && view.whyNowhere(need)) ?? 'no node is ready to hold it');
  }
  const note = waitingFor(LOCAL_PROVISIONER);
  return { kind: 'provision', provisioner: LOCAL_PROVISIONER, node, note };
}

/** A requested feature that a directory does not have. */
function unsupportedByDirectory({ spec }: PersistentVolumeClaim): string | undefined {
  if (spec.volumeMode === 'Block') {
    return `${LOCAL_PROVISIONER} does not support block volume provisioning`;
  }
  if (spec.selector !== undefined) return 'claim Selector is not supported';
  if (spec.volumeAttributesClassName) {
    return `${LOCAL_PROVISIONER} has no volume attributes; create the claim again without volumeAttributesClassName`;
  }
  const source = spec.dataSourceRef ?? spec.dataSource;
  return source === undefined
    ? undefined
    : `${LOCAL_PROVISIONER} cannot fill a volume from a data source (${source.kind} ${source.name})`;
}

function waitingFor(provisioner: string): Note {
  const message = `Waiting for a volume to be created either by the external provisioner '${provisioner}' or manually by the system administrator. If volume creation is delayed, please verify that the provisioner is running and correctly registered.`;
  const foreign = findForeignSetting('provisioner', provisioner);
  const hint = foreign ? ` Skein does not include ${foreign.product.name}: ${foreign.advice}.` : '';
  return { type: 'Normal', reason: 'ExternalProvisioning', message: message + hint };
}

function failed({ metadata }: StorageClass, why: string): ClaimDecision {
  const message = `failed to provision volume with StorageClass "${metadata.name}": ${why}`;
  return pending('Warning', 'ProvisioningFailed', message);
}

function pending(type: Note['type'], reason: string, message: string): ClaimDecision {
  return { kind: 'report', phase: 'Pending', note: { type, reason, message } };
}

function lost(reason: string, message: string): ClaimDecision {
  return { kind: 'report', phase: 'Lost', note: { type: 'Warning', reason, message } };
}
