/** The PersistentVolume controller: executes the decisions of `decideClaim` and `decideVolume`. */

import { type Reconciler, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { unreachable } from '../../../src/lib/invariant.ts';
import {
  isDefaultClass,
  nodeOfLocalVolume,
  PROVISIONER_FINALIZER,
  SELECTED_NODE,
  STORAGE_PROVISIONER,
  STORAGE_PROVISIONER_BETA,
  storageClassOf,
} from '../../../src/resources/core/volumes/storage.ts';
import { isNodeReady } from '../../common/host-state.ts';
import type {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../common/kinds.ts';
import { isDelayed } from '../../common/volume-matching.ts';
import { deleteIfPresent, getIfPresent } from '../../common/writes.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import type { ProvisionerOptions } from '../common/provisioners.ts';
import {
  addVolumeIndexes,
  claimKeysOf,
  openClaimsOfClass,
  openClaimsOn,
  volumesOn,
} from '../common/volume-index.ts';
import { hasGainedRoom } from '../common/volume-room.ts';
import { bind, setClaimStatus, setPhase, unbind } from './binding.ts';
import { type ClaimDecision, type ClaimView, decideClaim, type Note } from './claims.ts';
import { viewOf } from './view.ts';
import { decideVolume } from './volumes.ts';

export type PersistentVolumesOptions = {
  /**
   * Whether nodes provision the volumes of classes that name a cloud's provisioner. Default off.
   */
  readonly cloudVolumes?: ProvisionerOptions['cloudVolumes'];
};

const NAME = 'persistent-volumes';

/** Creates the PersistentVolume controller. */
export function createPersistentVolumesController(
  deps: ControllerDeps,
  options: PersistentVolumesOptions = {},
) {
  return controller(
    deps,
    { name: NAME, component: 'persistentvolume-controller', account: 'persistent-volume-binder' },
    (context) => new Binder(context, options.cloudVolumes ?? 'off').run(),
  );
}

/** Keys: `<namespace>/<name>` of claims, `/<name>` of volumes. */
const keyOfClaim = ({ metadata }: PersistentVolumeClaim) =>
  `${metadata.namespace}/${metadata.name}`;
const keyOfVolume = ({ metadata }: PersistentVolume) => `/${metadata.name}`;

class Binder {
  readonly #context: ControllerContext;
  readonly #view: ClaimView;

  constructor(context: ControllerContext, cloudVolumes: ProvisionerOptions['cloudVolumes']) {
    this.#context = context;
    this.#view = viewOf(context.client, cloudVolumes);
  }

  async run(): Promise<void> {
    const { client, signal } = this.#context;
    addVolumeIndexes(client);
    await client.informer('CSIDriver').whenSynced(signal);
    const reconciler: Reconciler = runReconciler({
      ...this.#context,
      name: NAME,
      watches: [
        { kind: 'PersistentVolumeClaim', keys: (claim) => this.#keysOfClaim(claim) },
        { kind: 'PersistentVolume', keys: (volume) => this.#keysOfVolume(volume) },
        { kind: 'StorageClass', keys: (one) => this.#keysOfClass(one) },
        {
          kind: 'Node',
          keys: (node) => this.#keysOfNode(node),
          filter: (event) =>
            event.type !== 'modified' ||
            isNodeReady(event.object) !== isNodeReady(event.previous) ||
            hasGainedRoom(event.object, event.previous),
        },
        // Existing pods use existing claims, which are queued themselves.
        { kind: 'Pod', keys: claimKeysOf, filter: ({ type }) => type === 'added', since: 'now' },
      ],
      reconcile: (key) => this.#reconcile(key),
    });
    await reconciler.stopped;
  }

  #keysOfClaim(claim: PersistentVolumeClaim): readonly string[] {
    const { volumeName = '' } = claim.spec;
    return [keyOfClaim(claim), ...(volumeName === '' ? [] : [`/${volumeName}`])];
  }

  /**
   * The volume's key and those of the claims that may be waiting for it: the claim in its claimRef,
   * or else all unbound claims of its class.
   */
  #keysOfVolume(volume: PersistentVolume): readonly string[] {
    const { claimRef } = volume.spec;
    if (claimRef !== undefined) {
      return [keyOfVolume(volume), `${claimRef.namespace ?? ''}/${claimRef.name ?? ''}`];
    }
    const claims = this.#context.client.informer('PersistentVolumeClaim');
    const open = openClaimsOfClass(claims, storageClassOf(volume) ?? '');
    return [keyOfVolume(volume), ...open.map(keyOfClaim)];
  }

  #keysOfClass(storageClass: StorageClass): readonly string[] {
    const claims = this.#context.client.informer('PersistentVolumeClaim');
    const unclassed = isDefaultClass(storageClass) ? openClaimsOfClass(claims, '') : [];
    return [...openClaimsOfClass(claims, storageClass.metadata.name), ...unclassed].map(keyOfClaim);
  }

  /** Claims with this selected node, claims for any node, and volumes on it. */
  #keysOfNode({ metadata: { name } }: Node): readonly string[] {
    const { client } = this.#context;
    const claims = client.informer('PersistentVolumeClaim');
    const anywhere = openClaimsOn(claims, '').filter((claim) => {
      const storageClass = this.#view.storageClass(storageClassOf(claim) ?? '');
      return storageClass !== undefined && !isDelayed(storageClass);
    });
    const held = volumesOn(client.informer('PersistentVolume'), name);
    return [
      ...[...openClaimsOn(claims, name), ...anywhere].map(keyOfClaim),
      ...held.map(keyOfVolume),
    ];
  }

  async #reconcile(key: string): Promise<ReconcileResult> {
    const { client } = this.#context;
    const [namespace = '', name = ''] = key.split('/');
    if (namespace === '') {
      const volume = client.informer('PersistentVolume').get({ name });
      if (volume !== undefined) await this.#tendVolume(volume);
    } else {
      const claim = client.informer('PersistentVolumeClaim').get({ namespace, name });
      if (claim !== undefined) await this.#tendClaim(claim);
    }
    return { kind: 'done' };
  }

  async #tendClaim(claim: PersistentVolumeClaim): Promise<void> {
    const { client } = this.#context;
    const decision = decideClaim(claim, this.#view);
    switch (decision.kind) {
      case 'nothing':
        return;
      case 'bind':
        return bind(client, claim, decision.volume);
      case 'tell':
        return this.#tell('PersistentVolumeClaim', claim, decision.note);
      case 'report':
        await setClaimStatus(client, claim, { phase: decision.phase });
        // A loss is reported once, when it happens; a waiting claim whenever it is reconciled.
        if (decision.phase === 'Lost' && claim.status?.phase === 'Lost') return;
        return this.#tell('PersistentVolumeClaim', claim, decision.note);
      case 'classify':
        return this.#change(claim, {}, { storageClassName: decision.storageClass });
      case 'reschedule':
        return this.#change(claim, { [SELECTED_NODE]: null });
      case 'provision':
        return this.#provision(claim, decision);
      case 'grow':
        return this.#grow(claim, decision);
      default:
        return unreachable(decision);
    }
  }

  async #tendVolume(volume: PersistentVolume): Promise<void> {
    const { client } = this.#context;
    const isMember = (name: string) => client.informer('Node').get({ name }) !== undefined;
    const decision = decideVolume(volume, this.#claimOf(volume), isMember);
    switch (decision.kind) {
      case 'nothing':
        return;
      case 'phase': {
        // The phase Released leads to the deletion of data: it must not depend on a stale cache.
        if (decision.phase === 'Released' && (await this.#isClaimed(volume))) return;
        await setPhase(client, volume, decision.phase, decision.note?.message);
        return this.#tell('PersistentVolume', volume, decision.note);
      }
      case 'unbind':
        return unbind(client, volume, decision.reserved);
      case 'forget':
        return this.#forget(volume);
      default:
        return unreachable(decision);
    }
  }

  #claimOf({ spec: { claimRef } }: PersistentVolume): PersistentVolumeClaim | undefined {
    const { namespace, name = '' } = claimRef ?? {};
    return this.#context.client.informer('PersistentVolumeClaim').get({ namespace, name });
  }

  /**
   * Asks the API whether the claim in the volume's claimRef still exists and is not bound
   * elsewhere.
   */
  async #isClaimed({ metadata, spec: { claimRef } }: PersistentVolume): Promise<boolean> {
    const { namespace, name = '', uid } = claimRef ?? {};
    const claim = await getIfPresent(this.#context.client, 'PersistentVolumeClaim', {
      namespace,
      name,
    });
    if (claim === undefined) return false;
    const volumeName = claim.spec.volumeName ?? '';
    return claim.metadata.uid === uid && (volumeName === '' || volumeName === metadata.name);
  }

  async #provision(
    claim: PersistentVolumeClaim,
    { provisioner, node, note }: ClaimDecision & { kind: 'provision' },
  ): Promise<void> {
    const wanted = {
      [STORAGE_PROVISIONER]: provisioner,
      [STORAGE_PROVISIONER_BETA]: provisioner,
      ...(node === undefined ? {} : { [SELECTED_NODE]: node }),
    };
    const { annotations = {} } = claim.metadata;
    if (Object.entries(wanted).every(([key, value]) => annotations[key] === value)) return;
    await this.#change(claim, wanted);
    this.#tell('PersistentVolumeClaim', claim, note);
  }

  async #grow(
    claim: PersistentVolumeClaim,
    { volume, storage }: ClaimDecision & { kind: 'grow' },
  ): Promise<void> {
    const { client } = this.#context;
    const { name, resourceVersion } = volume.metadata;
    const body = { metadata: { resourceVersion }, spec: { capacity: { storage } } };
    await client.patch('PersistentVolume', { name }, { type: 'merge', body });
    const { accessModes } = claim.status ?? {};
    await setClaimStatus(client, claim, { phase: 'Bound', accessModes, capacity: { storage } });
    const message = 'Resize volume succeeded';
    this.#tell('PersistentVolumeClaim', claim, {
      type: 'Normal',
      reason: 'VolumeResizeSuccessful',
      message,
    });
  }

  /** Removes the volume of a node that has left the cluster, where nobody can delete its data. */
  async #forget(volume: PersistentVolume): Promise<void> {
    const { client, logger } = this.#context;
    const { name, resourceVersion, finalizers = [] } = volume.metadata;
    const left = finalizers.filter((one) => one !== PROVISIONER_FINALIZER);
    if (left.length < finalizers.length) {
      const body = { metadata: { resourceVersion, finalizers: left } };
      await client.patch('PersistentVolume', { name }, { type: 'merge', body });
    }
    await deleteIfPresent(client, 'PersistentVolume', volume);
    const node = nodeOfLocalVolume(volume);
    logger.info(
      { volume: name, nodeName: node },
      'forgot a volume whose node has left the cluster',
    );
  }

  async #change(
    { metadata }: PersistentVolumeClaim,
    annotations: Readonly<Record<string, string | null>>,
    spec: Partial<PersistentVolumeClaim['spec']> = {},
  ): Promise<void> {
    const { namespace, name, resourceVersion } = metadata;
    const body = { metadata: { resourceVersion, annotations }, spec };
    const key = { namespace, name };
    await this.#context.client.patch('PersistentVolumeClaim', key, { type: 'merge', body });
  }

  #tell(
    kind: 'PersistentVolume' | 'PersistentVolumeClaim',
    { metadata }: PersistentVolume | PersistentVolumeClaim,
    note: Note | undefined,
  ): void {
    if (note === undefined) return;
    const subject = { apiVersion: 'v1', kind, metadata };
    this.#context.events.event(subject, note.type, note.reason, note.message);
  }
}
