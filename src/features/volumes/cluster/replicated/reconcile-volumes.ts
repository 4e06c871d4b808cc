/** The reconciler: takes each volume through reclaiming, its copies, provisioning and expansion. */

import { Countdown } from '../../../../../agents/common/countdown.ts';
import { isHostAlive } from '../../../../../agents/common/host-state.ts';
import type { PersistentVolume } from '../../../../../agents/common/kinds.ts';
import { sameStatus } from '../../../../../agents/common/writes.ts';
import { ApiError, isTransient } from '../../../../client/errors.ts';
import type { EventSubject } from '../../../../client/events.ts';
import { runReconciler } from '../../../../client/reconciler.ts';
import type { ReconcileResult } from '../../../../client/types.ts';
import { RETRY_BACKOFF } from '../../../../client/work-queue.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { fieldErrorsMessage } from '../../../../resources/common/field-errors.ts';
import { mountOptionErrors } from '../../../../resources/storage/replicated/parameters.ts';
import type {
  ReplicatedVolume,
  VolumeStatus,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { REPLICATED_VOLUMES } from '../../../../resources/storage/replicated/replicated-volume.ts';
import {
  COPIES_ANNOTATION,
  describeCopies,
  OBSTACLE_ANNOTATION,
  type SummaryContext,
  volumeHealth,
} from '../../../../resources/storage/replicated/summary.ts';
import { SNAPSHOTS } from '../../kinds/snapshot.ts';
import { CopyKeeper } from './copy-keeper.ts';
import { reconcileDeleted } from './deleted.ts';
import { expand } from './expand.ts';
import { type Note, warning } from './facts.ts';
import { changesBetween, troublesOf } from './notes.ts';
import {
  addIndexes,
  type Context,
  claimsOfVolume,
  patchUnchanged,
  persistentVolumesOf,
  volumesOf,
} from './objects.ts';
import { provision } from './provision.ts';
import { reclaim } from './reclaim.ts';
import { watchesOf } from './watches.ts';

/** A waiting volume is reconciled this often, to notice changes that no watch reports. */
const POLL_MS = 10_000;
/** An event whose cause lasts is repeated before it expires. */
const REPEAT_MS = 1_800_000;
/** The longest requeue delay. `replaceAfterSeconds` may be longer than a timer can wait. */
const WAIT_MS_MAX = 3_600_000;
/** The backoff is capped, so that an unrelated error in a reconcile does not delay a fail-over. */
const BACKOFF = { ...RETRY_BACKOFF, maxMs: 2000 };

/** Runs until the context's signal fires. */
export async function reconcileVolumes(context: Context): Promise<void> {
  const { client, signal } = context;
  addIndexes(client);
  await volumesOf(client).whenIndexed(signal);
  await client.definitionOutlines().whenSynced(signal);
  const reconciler = new VolumeReconciler(context);
  await runReconciler({
    ...context,
    name: 'replicated-volumes',
    backoff: BACKOFF,
    watches: watchesOf(client, reconciler.waiting),
    reconcile: (name) => reconciler.reconcile(name),
  }).stopped;
}

class VolumeReconciler {
  readonly waiting = new Set<string>();
  readonly #context: Context;
  readonly #keeper: CopyKeeper;
  readonly #retention: Countdown;
  readonly #summary: SummaryContext;
  /** For each volume, the last status for whose changes events were emitted. */
  readonly #seen = new Map<string, VolumeStatus>();
  /** For each volume, when each message about a lasting condition was last emitted as an event. */
  readonly #emittedMs = new Map<string, ReadonlyMap<string, number>>();

  constructor(context: Context) {
    this.#context = context;
    this.#keeper = new CopyKeeper(context);
    this.#retention = new Countdown(context.clock);
    const isNodeUp = (name: string) => isHostAlive(context.client.informer('Node').get({ name }));
    this.#summary = { cluster: context.clusterId, isNodeUp };
  }

  async reconcile(name: string): Promise<ReconcileResult> {
    const { client } = this.#context;
    if (await reclaim(client, name, this.#context.clock.nowMs()))
      return { kind: 'again', afterMs: 0 };
    const ofDeleted = await reconcileDeleted(this.#context, this.#retention, name);
    if (ofDeleted) return ofDeleted;
    const volume = volumesOf(client).get({ name });
    if (volume === undefined) this.#keeper.forget(name);
    this.#emitChanges(name, volume?.status);
    const outcome = volume && (await this.#keeper.reconcile(volume));
    if (outcome?.done) this.#emit(name, outcome.done);
    // If the volume has changed, its watch has queued another reconcile, which does the rest.
    const current = volumesOf(client).get({ name });
    if (current?.metadata.resourceVersion !== volume?.metadata.resourceVersion)
      return { kind: 'done' };
    const obstacles = [...(outcome?.obstacles ?? []), ...this.#sourceObstacles(volume)];
    const notes = [
      ...obstacles,
      ...(outcome?.metered ?? []),
      ...(volume?.status ? troublesOf(volume.status) : []),
      await this.#provision(name),
    ];
    for (const handle of persistentVolumesOf(client, name))
      notes.push(...(await this.#serve(name, handle)));
    const lasting = notes.filter((note) => note !== undefined);
    this.#emitOnce(name, lasting);
    await this.#annotate(name, obstacles[0]);
    const isWaiting = outcome?.isWaiting || lasting.some(({ type }) => type === 'Warning');
    if (isWaiting || outcome?.metered?.length) this.waiting.add(name);
    else this.waiting.delete(name);
    const afterMs = Math.min(outcome?.againMs ?? Infinity, isWaiting ? POLL_MS : Infinity);
    if (afterMs === Infinity) return { kind: 'done' };
    return { kind: 'again', afterMs: Math.ceil(Math.min(afterMs, WAIT_MS_MAX)) };
  }

  /**
   * Provisions the volume. A refusal by the API, as from admission, becomes an event for the user.
   */
  async #provision(name: string): Promise<Note | undefined> {
    try {
      return await provision(this.#context, name);
    } catch (error) {
      if (!(error instanceof ApiError) || isTransient(error)) throw error;
      return warning(
        'ProvisioningFailed',
        `failed to provision volume ${name}: ${messageOf(error)}`,
      );
    }
  }

  /** Applies what a PersistentVolume and its claim ask of the volume. */
  async #serve(name: string, handle: PersistentVolume): Promise<readonly (Note | undefined)[]> {
    const { client } = this.#context;
    const volume = volumesOf(client).get({ name });
    if (volume === undefined) {
      const message = `spec.csi.volumeHandle of the PersistentVolume ${handle.metadata.name}: there is no ReplicatedVolume "${name}". "kubectl get replicatedvolumes" lists them`;
      return [warning('VolumeMissing', message)];
    }
    const { mountOptions = [] } = handle.spec;
    const errors = mountOptionErrors(mountOptions);
    const isOnly = persistentVolumesOf(client, name).length === 1;
    if (
      isOnly &&
      errors.length === 0 &&
      !sameStatus(mountOptions, volume.spec.mountOptions ?? [])
    ) {
      await patchUnchanged(client, [REPLICATED_VOLUMES, volume], { spec: { mountOptions } });
      return [];
    }
    const refusal = () =>
      warning(
        'MountOptionsRefused',
        `The mount options of the PersistentVolume are not applied: ${fieldErrorsMessage(errors)}`,
      );
    return [errors.length > 0 ? refusal() : undefined, await expand(this.#context, volume, handle)];
  }

  #sourceObstacles(volume: ReplicatedVolume | undefined): readonly Note[] {
    const name = volume?.spec.source;
    if (name === undefined || volume?.status?.seededAt) return [];
    const source = volumesOf(this.#context.client).get({ name });
    const health = source ? volumeHealth(source.status, this.#summary) : 'deleted';
    if (health === 'Healthy' || health === 'Degraded') return [];
    return [
      warning('ProvisioningFailed', `The source volume ${name} cannot be read: it is ${health}`),
    ];
  }

  async #annotate(name: string, obstacle: Note | undefined): Promise<void> {
    const { client } = this.#context;
    const volume = volumesOf(client).get({ name });
    if (volume?.status === undefined) return;
    const copies = describeCopies(volume.status, this.#summary);
    for (const handle of persistentVolumesOf(client, name)) {
      if (handle.metadata.annotations?.[COPIES_ANNOTATION] === copies) continue;
      const metadata = { annotations: { [COPIES_ANNOTATION]: copies } };
      await patchUnchanged(client, ['PersistentVolume', handle], { metadata });
    }
    if (volume.metadata.annotations?.[OBSTACLE_ANNOTATION] === obstacle?.message) return;
    const metadata = { annotations: { [OBSTACLE_ANNOTATION]: obstacle?.message ?? null } };
    await patchUnchanged(client, [REPLICATED_VOLUMES, volume], { metadata });
  }

  #emitChanges(name: string, status: VolumeStatus | undefined): void {
    const before = this.#seen.get(name);
    this.#seen.delete(name);
    if (status === undefined) return;
    this.#seen.set(name, status);
    for (const note of changesBetween(before, status)) this.#emit(name, note);
  }

  #emitOnce(name: string, notes: readonly Note[]): void {
    const nowMs = this.#context.clock.monotonicMs();
    const emittedMs = new Map<string, number>();
    for (const note of notes) {
      const lastMs =
        emittedMs.get(note.message) ?? this.#emittedMs.get(name)?.get(note.message) ?? -Infinity;
      const isDue = nowMs - lastMs >= REPEAT_MS;
      if (isDue) this.#emit(name, note);
      emittedMs.set(note.message, isDue ? nowMs : lastMs);
    }
    if (emittedMs.size > 0) this.#emittedMs.set(name, emittedMs);
    else this.#emittedMs.delete(name);
  }

  #emit(name: string, { type, reason, message }: Note): void {
    const subject = this.#subjectOf(name);
    if (subject) this.#context.events.event(subject, type, reason, message);
  }

  /**
   * The object that gets the volume's events: the first that exists of its claim, its
   * PersistentVolume, its snapshot and the volume itself.
   */
  #subjectOf(name: string): EventSubject | undefined {
    const { client } = this.#context;
    const [claim] = claimsOfVolume(client, name);
    if (claim) return { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: claim.metadata };
    const [handle] = persistentVolumesOf(client, name);
    if (handle) return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: handle.metadata };
    const volume = volumesOf(client).get({ name });
    const owner = volume?.spec.owner;
    const snapshot = owner && client.informer(SNAPSHOTS).get(owner);
    return snapshot?.metadata.uid === owner?.uid ? snapshot : volume;
  }
}
