/**
 * Finishes the expansion of `local` PersistentVolumes that an administrator or another provisioner
 * made. Whoever enlarged the storage raises the volume's capacity, and the node that has the volume
 * mounted raises the claim's. As upstream, the node first grows the file system on a device that
 * it has mounted. A directory and a raw block device need no other work.
 */

import { isConflict } from '../../../../src/client/errors.ts';
import { OWN_KEY, type Reconciler, runReconciler } from '../../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../../src/client/types.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { entropyRandom } from '../../../../src/lib/random.ts';
import { compareQuantities, quantityOf } from '../../../../src/resources/common/quantity.ts';
import { nodeOfLocalVolume } from '../../../../src/resources/core/volumes/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim, Pod } from '../../../common/kinds.ts';
import type { UserFiles } from './file-work.ts';
import { awaitsNode, type ResizeDeps, ResizeProgress } from './resize-progress.ts';

/** What the pod agent gives its `VolumeManager` for these expansions. */
export type ExpansionHost = ResizeDeps & {
  /** Fires when the agent stops. */
  readonly signal: AbortSignal;
};

type Deps = ExpansionHost & { readonly files: UserFiles; readonly log: Logger };
type Use = {
  readonly pod: Pod;
  readonly readOnly: boolean;
  /** Where the volume's device is mounted for the pod. Undefined for a directory or a raw device. */
  readonly devicePoint: string | undefined;
};

const BACKOFF = { initialMs: 500, maxMs: 120_000 };
const DONE: ReconcileResult = { kind: 'done' };

export class LocalExpansion {
  readonly #deps: Deps;
  /** By the name of the PersistentVolume, and the pod's uid. */
  readonly #uses = new Map<string, Map<string, Use>>();
  /** Started for the first pod with such a volume. */
  #queue: Reconciler | undefined;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Follows a mounted volume. Ignores other types, and the volumes that Skein provisions. */
  add(volume: PersistentVolume, use: Use): void {
    if (!volume.spec.local || nodeOfLocalVolume(volume) !== undefined) return;
    const { name } = volume.metadata;
    const uses = this.#uses.get(name) ?? new Map<string, Use>();
    this.#uses.set(name, uses.set(use.pod.metadata.uid ?? '', use));
    this.#queue ??= this.#start();
    this.#queue.add(name);
  }

  /** Forgets the volumes of a pod. Idempotent. */
  release(podUid: string): void {
    for (const [name, uses] of this.#uses) {
      uses.delete(podUid);
      if (uses.size === 0) this.#uses.delete(name);
    }
  }

  #start(): Reconciler {
    const { client, clock, signal, log: logger } = this.#deps;
    const volumeOf = ({ spec: { volumeName = '' } }: PersistentVolumeClaim): readonly string[] =>
      this.#uses.has(volumeName) ? [volumeName] : [];
    return runReconciler({
      name: 'local-expansion',
      client,
      clock,
      signal,
      logger,
      random: entropyRandom(),
      backoff: BACKOFF,
      timeBudget: 'nodeAgents',
      watches: [
        { kind: 'PersistentVolume', since: 'now', keys: OWN_KEY },
        {
          kind: 'PersistentVolumeClaim',
          since: 'now',
          keys: volumeOf,
          // This node's own progress reports must not bypass the retry backoff.
          filter: (event) =>
            event.type === 'modified' && awaitsNode(event.object) && !awaitsNode(event.previous),
        },
      ],
      reconcile: (name, inner) => this.#reconcile(name, inner),
    });
  }

  async #reconcile(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    const { client, files } = this.#deps;
    const uses = [...(this.#uses.get(name)?.values() ?? [])];
    const use = uses.find(({ readOnly }) => !readOnly) ?? uses[0];
    if (use === undefined) return DONE;
    const { local, claimRef, capacity, volumeMode } =
      client.informer('PersistentVolume').get({ name })?.spec ?? {};
    if (!local || !claimRef) return DONE;
    const key = { namespace: claimRef.namespace, name: claimRef.name ?? '' };
    const claim = client.informer('PersistentVolumeClaim').get(key);
    const storage = capacity?.['storage'];
    if (!claim || claim.metadata.uid !== claimRef.uid || !isDue(claim, storage)) return DONE;
    const progress = new ResizeProgress(this.#deps, { name, pod: use.pod }, claim);
    if (use.readOnly) {
      await progress.fail('the volume is read-only here; mount it writable in a pod', 'uncertain');
      return DONE;
    }
    try {
      await progress.start();
      if (use.devicePoint !== undefined) {
        await (await import('./local-devices.ts')).growDevice(use.devicePoint);
      } else if (volumeMode !== 'Block') {
        const problem = await files.work({ kind: 'local-volume', path: local.path }, signal);
        if (problem !== undefined) throw new Error(problem);
      }
      await progress.finish(storage);
      return DONE;
    } catch (error) {
      if (!signal.aborted && !isConflict(error)) await progress.fail(messageOf(error), 'final');
      throw error;
    }
  }
}

/**
 * True if the claim is to get the capacity `storage` of its volume. A resizer that tracks the
 * expansion in the claim's status must have handed it over. Without one, a larger volume is enough.
 */
function isDue(claim: PersistentVolumeClaim, storage: string | undefined): boolean {
  const { capacity, allocatedResources, allocatedResourceStatuses } = claim.status ?? {};
  const compareTo = (size: string | undefined) =>
    compareQuantities(quantityOf(storage), quantityOf(size));
  const growth = compareTo(capacity?.['storage']);
  const allocated = allocatedResources?.['storage'];
  if ((allocated ?? allocatedResourceStatuses?.['storage']) === undefined) return growth > 0;
  // The handover may come after this node has seen the larger volume and raised the capacity.
  return awaitsNode(claim) && (growth > 0 || (growth === 0 && compareTo(allocated) >= 0));
}
