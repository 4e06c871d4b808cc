/**
 * Mirror pods: what the API shows of each static pod. They follow the pods, never the other way round: a mirror that somebody deletes
 * is made again, and one whose pod is gone goes too.
 */

import { isNotFound } from '../../../../src/client/errors.ts';
import { type Reconciler, runReconciler } from '../../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../../src/client/types.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { Random } from '../../../../src/lib/random.ts';
import type { Pod } from '../kinds.ts';
import { MIRROR_ANNOTATION, mirroredUid, nameKey, type StaticState } from './identity.ts';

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
 * How long a mirror that somebody deleted is away. kubectl looks for the object and then starts to watch its name: a mirror that comes
 * back in between looks like one that never went, and the command waits for ever.
 */
const AWAY_MS = 1_000;

/** The next step for a name, given the pod that the API has under it. Pure. */
export function decideMirror(state: StaticState, shown: Pod | undefined): MirrorStep {
  const wanted = state.kind === 'wanted' ? state.pod : undefined;
  if (shown === undefined) return wanted ? 'create' : 'none';
  const uid = mirroredUid(shown);
  if (uid === undefined) return wanted ? 'name-taken' : 'none';
  if (state.kind === 'unsettled') return 'none';
  const current = uid === wanted?.metadata.uid && shown.metadata.deletionTimestamp === undefined;
  return current ? 'none' : 'delete';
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

/** Keeps the mirrors of this node until the signal fires; `add` a name whose static pod changed. */
export function keepMirrors(deps: MirrorDeps): Pick<Reconciler, 'add' | 'stopped'> {
  const { client, clock, log, random, nodeName, signal, stateOf } = deps;
  /** When those that were deleted may come back. */
  const returns = new Map<string, number>();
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
      const shown = client.informer('Pod').get({ namespace, name });
      const step = decideMirror(state, shown);
      if (step === 'create' && state.kind === 'wanted') {
        const awayMs = (returns.get(key) ?? 0) - clock.monotonicMs();
        if (awayMs > 0) return { kind: 'again', afterMs: awayMs };
        returns.delete(key);
        return create(deps, state.pod);
      }
      if (step === 'delete') {
        await remove(deps, { namespace, name }, shown?.metadata.uid);
        if (shown?.metadata.deletionTimestamp) returns.set(key, clock.monotonicMs() + AWAY_MS);
        return { kind: 'done' };
      }
      if (step !== 'name-taken') return { kind: 'done' };
      log.warn({ pod: key }, 'a static pod is not shown: another pod has its name');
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
  try {
    const preconditions = uid === undefined ? {} : { uid };
    await client.delete('Pod', key, { gracePeriodSeconds: 0, preconditions });
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
}
