/**
 * The provisioner `skein.io/local`: each node provisions and deletes PersistentVolumes on its own
 * disk.
 */

import { isAlreadyExists, isNotFound } from '../../../../src/client/errors.ts';
import type { ReconcileResult } from '../../../../src/client/types.ts';
import { sleep } from '../../../../src/lib/async.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { exists } from '../../../../src/lib/missing-files.ts';
import {
  LOCAL_PROVISIONER,
  nodeOfLocalVolume,
  PROVISIONER_FINALIZER,
  SELECTED_NODE,
  storageClassOf,
} from '../../../../src/resources/core/volumes/storage.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
} from '../../../../src/resources/generated/kinds.ts';
import { UNDELETED_FOR } from '../../../../src/resources/storage/deleted-volumes.ts';
import {
  enforcesSize,
  isSizedLocal,
  sizedSpecFor,
} from '../../../../src/resources/storage/sized-local.ts';
import type { LocalVolumeReport } from '../../../common/local-volume-report.ts';
import { getIfPresent } from '../../../common/writes.ts';
import {
  type CallableAgent,
  type NodeAgentContext,
  type NodeAgentDeps,
  nodeAgent,
} from '../../common/node-agent.ts';
import type { KeptData, VolumeDisk } from '../../common/volume-disk.ts';
import { watchFullVolumes } from '../full-volumes.ts';
import { DeletedVolumes } from './deleted-volumes.ts';
import { decideReclaim, needsProvisioning, volumeFor, volumeNameOf } from './provisioning.ts';
import type { SizedVolumes } from './sized-volumes.ts';
import { checkVolumes } from './volume-checks.ts';
import { VolumeDirectories } from './volume-directories.ts';
import { VolumeRecords } from './volume-records.ts';

export type LocalVolumes = {
  report(): LocalVolumeReport;
  kept(): readonly KeptData[];
};

type Deps = NodeAgentDeps & { readonly disk: VolumeDisk };

/** Time for the Node's annotation to show the lack of room, before a node is chosen again. */
const HAND_BACK_MS = 1_000;
/**
 * A volume that is offered to another claim is polled, because the volume gets no event when that
 * claim is deleted.
 */
const OFFER_RECHECK_MS = 60_000;
/**
 * The Node's annotation lists at most this many problems, and this many of the newest deleted
 * volumes.
 */
const REPORTED_MAX = 100;

const AGENT = {
  name: 'local-volumes',
  manager: 'skein-volumes',
  component: LOCAL_PROVISIONER,
  // Upstream has no such controller: its roles are in agents/cluster/roles/controller-roles.ts.
  account: 'local-volume-provisioner',
};

/** The node's provisioner. `root` is the parent directory of the volumes' data. */
export function createVolumesAgent(deps: Deps, root: string): CallableAgent<LocalVolumes> {
  return nodeAgent(deps, AGENT, (context) =>
    new LocalProvisioner(withAwaitedCalls(context), deps.disk, root).start(),
  );
}

/**
 * Makes the agent's end wait for the calls that its reconcilers abandon at a stop or a deadline.
 * They could otherwise mount or record a volume that the agent's next start has removed.
 */
function withAwaitedCalls(context: NodeAgentContext): NodeAgentContext {
  return {
    ...context,
    reconcile: (options) =>
      context.reconcile({
        ...options,
        reconcile(key, signal) {
          const call = options.reconcile(key, signal);
          context.background(Promise.allSettled([call]));
          return call;
        },
      }),
  };
}

class LocalProvisioner {
  readonly #deps: NodeAgentContext;
  readonly #node: string;
  readonly #directories: VolumeDirectories;
  readonly #records: VolumeRecords;
  readonly #disk: VolumeDisk;
  readonly #root: string;
  readonly #sizedRoot: string;
  readonly #deleted: Readonly<Record<'directories' | 'images', DeletedVolumes>>;
  /** By the name of a volume. */
  readonly #mutex = new KeyedMutex();
  #sizedVolumes: Promise<SizedVolumes> | undefined;

  constructor(context: NodeAgentContext, disk: VolumeDisk, root: string) {
    this.#disk = disk;
    this.#sizedRoot = `${root}/sized`;
    this.#deps = context;
    this.#node = context.nodeName;
    this.#directories = new VolumeDirectories(root);
    this.#root = root;
    this.#records = new VolumeRecords({ ...context, disk }, root);
    this.#deleted = {
      directories: new DeletedVolumes({ ...context, disk }, root),
      images: new DeletedVolumes({ ...context, disk }, this.#sizedRoot),
    };
  }

  async start(): Promise<LocalVolumes> {
    const deleted = Object.values(this.#deleted);
    for (const one of deleted) await one.load();
    if (await exists(this.#sizedRoot)) await (await this.#sized()).restore();
    this.#deps.reconcile({
      name: 'local-volumes',
      watches: [
        {
          kind: 'PersistentVolumeClaim',
          keys: ({ metadata }) => [`${metadata.namespace}/${metadata.name}`],
          filter: ({ object }) => needsProvisioning(object, this.#node),
        },
        {
          kind: 'PersistentVolume',
          // A claim whose volume was deleted before it was bound gets another one.
          keys: ({ metadata, spec: { claimRef } }) => [
            `/${metadata.name}`,
            `${claimRef?.namespace}/${claimRef?.name}`,
          ],
          filter: ({ object }) => nodeOfLocalVolume(object) === this.#node,
        },
      ],
      reconcile: (key, inner) => this.#reconcile(key, inner),
    });
    const shared = { disk: this.#disk, mutex: this.#mutex, deleted: this.#deleted };
    const problems = checkVolumes(
      { ...this.#deps, ...shared, records: this.#records, sized: () => this.#sized() },
      this.#root,
    );
    const full = watchFullVolumes(this.#deps, this.#disk, this.#root);
    return {
      kept: () => deleted.flatMap((one) => one.kept()),
      report: () => ({
        deleted: deleted
          .flatMap((one) => one.list())
          .concat(this.#records.orphans())
          .sort((a, b) => Date.parse(b.deletedAt) - Date.parse(a.deletedAt))
          .slice(0, REPORTED_MAX),
        problems: [...problems.values()].slice(0, REPORTED_MAX),
        ...(full().length > 0 && { full: full().slice(0, REPORTED_MAX) }),
        ...(Math.max(problems.size, full().length) > REPORTED_MAX && { isPartial: true }),
      }),
    };
  }

  #sized(): Promise<SizedVolumes> {
    const deps = { ...this.#deps, disk: this.#disk, mutex: this.#mutex };
    this.#sizedVolumes ??= import('./sized-volumes.ts').then(
      ({ SizedVolumes }) => new SizedVolumes(deps, this.#sizedRoot),
    );
    return this.#sizedVolumes;
  }

  async #reconcile(key: string, signal: AbortSignal): Promise<ReconcileResult> {
    const { client } = this.#deps;
    const [namespace = '', name = ''] = key.split('/');
    if (namespace === '') {
      const volume = client.informer('PersistentVolume').get({ name });
      if (volume !== undefined && decideReclaim(volume, this.#node) !== 'keep') {
        const end = await this.#mutex.take(name, signal);
        return this.#reclaim(name, signal).finally(end);
      }
    } else {
      const claim = client.informer('PersistentVolumeClaim').get({ namespace, name });
      if (claim !== undefined && needsProvisioning(claim, this.#node)) {
        const end = await this.#mutex.take(volumeNameOf(claim), signal);
        await this.#provision(claim).finally(end);
      }
    }
    return { kind: 'done' };
  }

  async #provision(claim: PersistentVolumeClaim): Promise<void> {
    const volumeName = volumeNameOf(claim);
    // The volume exists already, and the binder has not bound it yet.
    if (this.#deps.client.informer('PersistentVolume').get({ name: volumeName })) return;
    const subject = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: claim.metadata };
    const { namespace, name } = claim.metadata;
    const text = `External provisioner is provisioning volume for claim "${namespace}/${name}"`;
    this.#deps.events.event(subject, 'Normal', 'Provisioning', text);
    try {
      if (!(await this.#createVolume(claim))) return;
    } catch (error) {
      this.#reportFailure(claim, messageOf(error));
      throw error;
    }
    const done = `Successfully provisioned volume ${volumeName}`;
    this.#deps.events.event(subject, 'Normal', 'ProvisioningSucceeded', done);
  }

  #reportFailure(claim: PersistentVolumeClaim, why: string): void {
    const subject = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: claim.metadata };
    const text = `failed to provision volume with StorageClass "${storageClassOf(claim)}": ${why}`;
    this.#deps.events.event(subject, 'Warning', 'ProvisioningFailed', text);
  }

  /** Makes the scheduler choose a node for the claim again. */
  async #handBack(claim: PersistentVolumeClaim, why: string): Promise<void> {
    const { client, clock, signal } = this.#deps;
    const { namespace, name, resourceVersion } = claim.metadata;
    this.#reportFailure(claim, `${this.#node} has no room: ${why}`);
    await sleep(HAND_BACK_MS, clock, signal);
    const body = { metadata: { resourceVersion, annotations: { [SELECTED_NODE]: null } } };
    await client.patch('PersistentVolumeClaim', { namespace, name }, { type: 'merge', body });
  }

  /**
   * Creates data and PersistentVolume; false if the claim no longer needs one, another node has
   * provisioned it, or this one has no room.
   */
  async #createVolume(seen: PersistentVolumeClaim): Promise<boolean> {
    const { client } = this.#deps;
    // A lagging replica may show a deleted claim, whose volume would never be used.
    const claim = await getIfPresent(this.#deps.client, 'PersistentVolumeClaim', seen.metadata);
    if (claim === undefined || claim.metadata.uid !== seen.metadata.uid) return false;
    if (!needsProvisioning(claim, this.#node)) return false;
    const name = volumeNameOf(claim);
    const storageClass = await client.get('StorageClass', { name: storageClassOf(claim) ?? '' });
    const made = enforcesSize(storageClass)
      ? await (await this.#sized()).create(claim, sizedSpecFor(claim, storageClass))
      : { path: await this.#directories.create(name) };
    if ('noRoom' in made) {
      await this.#handBack(claim, made.noRoom);
      return false;
    }
    try {
      const volume = volumeFor(claim, storageClass, { node: this.#node, path: made.path });
      await client.create('PersistentVolume', volume);
      return true;
    } catch (error) {
      if (!isAlreadyExists(error)) throw error;
    }
    const present = await getIfPresent(this.#deps.client, 'PersistentVolume', { name });
    const isOurs = present !== undefined && nodeOfLocalVolume(present) === this.#node;
    if (!isOurs) await this.#directories.discard(name);
    return false;
  }

  /** Reclaims a volume. Reads it from the API first, since deleting data is irreversible. */
  async #reclaim(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    const volume = await getIfPresent(this.#deps.client, 'PersistentVolume', { name });
    const action = volume === undefined ? 'keep' : decideReclaim(volume, this.#node);
    if (volume === undefined || action === 'keep') return { kind: 'done' };
    if (await this.#isOffered(volume)) return { kind: 'again', afterMs: OFFER_RECHECK_MS };
    const sized = isSizedLocal(volume) ? await this.#sized() : undefined;
    if (action === 'retain') await sized?.images.keep(name);
    if (action === 'delete') {
      try {
        await sized?.images.unmount(name, signal);
        await this.#deleted[sized ? 'images' : 'directories'].maybeKeep(volume);
        await (sized?.images ?? this.#directories).remove(name, signal);
        this.#disk.changed();
      } catch (error) {
        const subject = { apiVersion: 'v1', kind: 'PersistentVolume', metadata: volume.metadata };
        this.#deps.events.event(subject, 'Warning', 'VolumeFailedDelete', messageOf(error));
        throw error;
      }
    }
    await this.#records.remove(name);
    await this.#deleteVolume(volume);
    this.#deps.log.info(
      { volume: name, data: action === 'delete' ? 'deleted' : 'kept' },
      'reclaimed a PersistentVolume',
    );
    return { kind: 'done' };
  }

  /**
   * True if the volume's `claimRef` offers it, by uid, to another claim that exists. Such a volume
   * stays Released until it is bound, and must not be reclaimed meanwhile.
   */
  async #isOffered({ metadata, spec }: PersistentVolume): Promise<boolean> {
    const { namespace, name = '', uid = '' } = spec.claimRef ?? {};
    // Do not read the claim if `claimRef` still names the volume's original claim. Its name may now
    // belong to a claim that a worker is not allowed to read.
    const isOfFirstClaim =
      volumeNameOf({ metadata: { name, uid } }) === metadata.name ||
      metadata.annotations?.[UNDELETED_FOR] === uid;
    if (isOfFirstClaim || metadata.deletionTimestamp !== undefined) return false;
    const claim = await getIfPresent(this.#deps.client, 'PersistentVolumeClaim', {
      namespace,
      name,
    });
    if (claim?.metadata.uid !== uid) return false;
    return !claim.spec.volumeName || claim.spec.volumeName === metadata.name;
  }

  /** Deletes the PersistentVolume and removes the provisioner's finalizer. */
  async #deleteVolume({ metadata }: PersistentVolume): Promise<void> {
    const { client } = this.#deps;
    const { name, uid = '' } = metadata;
    try {
      if (metadata.deletionTimestamp === undefined) {
        await client.delete('PersistentVolume', { name }, { preconditions: { uid } });
      }
      const { finalizers = [], resourceVersion } =
        (await getIfPresent(this.#deps.client, 'PersistentVolume', { name }))?.metadata ?? {};
      const left = finalizers.filter((one) => one !== PROVISIONER_FINALIZER);
      if (left.length === finalizers.length) return;
      const body = { metadata: { uid, resourceVersion, finalizers: left } };
      await client.patch('PersistentVolume', { name }, { type: 'merge', body });
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  }
}
