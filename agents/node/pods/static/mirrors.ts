/**
 * Reconciles mirror pods with static pods: recreates a deleted mirror pod, and deletes an outdated
 * or orphaned one.
 */

import { type Reconciler, runReconciler } from '../../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../../src/client/types.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { Random } from '../../../../src/lib/random.ts';
import type { Pod } from '../../../common/kinds.ts';
import { ifFound } from '../../../common/writes.ts';
import {
  MIRROR_ANNOTATION,
  mirroredUid,
  nameKey,
  type StaticState,
} from '../common/static-pods.ts';

export type MirrorStep = 'create' | 'delete' | 'name-taken' | 'none';

export type MirrorDeps = {
  readonly client: Client;
  readonly clock: Clock;
  readonly log: Logger;
  readonly random: Random;
  readonly nodeName: string;
  readonly signal: AbortSignal;
  readonly stateOf: (key: string) => StaticState;
};

const NAME_TAKEN_RETRY_MS = 30_000;
/**
 * The delay before a deleted mirror pod is recreated. `kubectl delete` gets the object and then
 * watches its name; if the pod returns in between, kubectl waits forever.
 */
const RECREATE_DELAY_MS = 1_000;

/** The next step for a name, given the pod of that name in the API. Pure. */
export function decideMirror(state: StaticState, current: Pod | undefined): MirrorStep {
  const desired = state.kind === 'wanted' ? state.pod : undefined;
  if (current === undefined) return desired ? 'create' : 'none';
  const uid = mirroredUid(current);
  if (uid === undefined) return desired ? 'name-taken' : 'none';
  if (state.kind === 'unsettled') return 'none';
  const upToDate =
    uid === desired?.metadata.uid && current.metadata.deletionTimestamp === undefined;
  return upToDate ? 'none' : 'delete';
}

/** The mirror of a static pod, owned by the node of the given uid. */
export function mirrorOf(pod: Pod, nodeUid: string): Pod {
  const { uid, ...metadata } = pod.metadata;
  const name = pod.spec.nodeName ?? '';
  return {
    ...pod,
    metadata: {
      ...metadata,
      annotations: { ...metadata.annotations, [MIRROR_ANNOTATION]: uid ?? '' },
      ownerReferences: [{ apiVersion: 'v1', kind: 'Node', name, uid: nodeUid, controller: true }],
    },
  };
}

/** Runs the reconciler until the signal aborts; `add` enqueues a changed static pod. */
export function runMirrorReconciler(deps: MirrorDeps): Pick<Reconciler, 'add' | 'stopped'> {
  const { client, clock, log, random, nodeName, signal, stateOf } = deps;
  /** The earliest time to recreate each deleted mirror pod. */
  const recreateAtMs = new Map<string, number>();
  const isOurs = (pod: Pod) => pod.spec.nodeName === nodeName && mirroredUid(pod) !== undefined;
  return runReconciler({
    name: 'mirror-pods',
    client,
    clock,
    logger: log,
    random,
    signal,
    watches: [{ kind: 'Pod', keys: (pod) => (isOurs(pod) ? [nameKey(pod)] : []) }],
    async reconcile(key) {
      const [namespace = '', name = ''] = key.split('/');
      const state = stateOf(key);
      const current = client.informer('Pod').get({ namespace, name });
      const step = decideMirror(state, current);
      if (step === 'create' && state.kind === 'wanted') {
        const delayMs = (recreateAtMs.get(key) ?? 0) - clock.monotonicMs();
        if (delayMs > 0) return { kind: 'again', afterMs: delayMs };
        recreateAtMs.delete(key);
        return create(deps, state.pod);
      }
      if (step === 'delete') {
        await remove(deps, { namespace, name }, current?.metadata.uid);
        if (current?.metadata.deletionTimestamp)
          recreateAtMs.set(key, clock.monotonicMs() + RECREATE_DELAY_MS);
        return { kind: 'done' };
      }
      if (step !== 'name-taken') return { kind: 'done' };
      log.warn({ pod: key }, 'cannot create mirror pod: another pod has its name');
      return { kind: 'again', afterMs: NAME_TAKEN_RETRY_MS };
    },
  });
}

async function create({ client, nodeName }: MirrorDeps, pod: Pod): Promise<ReconcileResult> {
  const node = await client.get('Node', { name: nodeName });
  await client.create('Pod', mirrorOf(pod, node.metadata.uid ?? ''));
  return { kind: 'done' };
}

async function remove(
  { client }: MirrorDeps,
  key: { readonly namespace: string; readonly name: string },
  uid: string | undefined,
): Promise<void> {
  const preconditions = uid === undefined ? {} : { uid };
  await ifFound(client.delete('Pod', key, { gracePeriodSeconds: 0, preconditions }));
}
