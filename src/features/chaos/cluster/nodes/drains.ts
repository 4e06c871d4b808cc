/** Cordons a node and evicts its pods for as long as it has the Injection of a drain. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { leavesInDrain, maybeEvict } from '../../../../../agents/cluster/common/drain.ts';
import { addNodeIndex, podsOn } from '../../../../../agents/cluster/common/pod-index.ts';
import { isPodActive } from '../../../../../agents/cluster/common/pods.ts';
import type { Node, Pod } from '../../../../../agents/common/kinds.ts';
import { keyOf } from '../../../../client/keys.ts';
import { runReconciler } from '../../../../client/reconciler.ts';
import type { ReconcileResult } from '../../../../client/types.ts';
import { CHAOS_KINDS, DRAIN_ANNOTATION } from '../../kinds/kinds.ts';
import { type DrainNote, drainNoteOf, ignoresBudgets } from '../../kinds/node-chaos.ts';
import type { NodeChaosSpec } from '../../kinds/schemas/node-chaos.ts';

import type { Experiment } from '../../kinds/status.ts';
import { injectionsOfKind } from '../common/injections.ts';

const EVICT_AGAIN_MS = 2000;

/** Runs until the context's signal fires. The keys are the names of nodes. */
export function runDrains(context: ControllerContext): Promise<void> {
  addNodeIndex(context.client.informer('Pod'));
  return runReconciler({
    ...context,
    name: 'chaos-drains',
    watches: [
      { kind: CHAOS_KINDS.Injection, keys: ({ spec }) => [spec.nodeName], prefilter: ['drain'] },
      {
        kind: 'Node',
        keys: (node) => (drainNoteOf(node) ? [node.metadata.name] : []),
        prefilter: [DRAIN_ANNOTATION],
      },
    ],
    reconcile: (name) => reconcile(context, name),
  }).stopped;
}

async function reconcile(context: ControllerContext, name: string): Promise<ReconcileResult> {
  const { client, signal } = context;
  const node = client.informer('Node').get({ name });
  if (node === undefined) return { kind: 'done' };
  const note = drainNoteOf(node);
  const drain = runningDrain(context, name);
  if (note !== undefined && note.experiment !== drain?.metadata.uid) {
    await writeNote(context, node, undefined);
    return { kind: 'again', afterMs: 0 };
  }
  if (drain === undefined) return { kind: 'done' };
  if (note === undefined) {
    const wasCordoned = node.spec?.unschedulable === true;
    await writeNote(context, node, {
      experiment: drain.metadata.uid ?? '',
      wasCordoned,
      podsEvicted: 0,
    });
    return { kind: 'again', afterMs: 0 };
  }
  await client.informer('Pod').whenIndexed(signal);
  let podsEvicted = note.podsEvicted;
  for (const pod of [
    ...podsOn(client.informer('Pod'), name).filter(isPodActive).filter(leavesInDrain),
  ]) {
    if (runningDrain(context, name) === undefined) break;
    if (await evictOrWarn(context, drain, pod)) podsEvicted++;
  }
  const current = client.informer('Node').get({ name });
  if (current && podsEvicted > note.podsEvicted) {
    await writeNote(context, current, { ...note, podsEvicted });
  }
  return { kind: 'again', afterMs: EVICT_AGAIN_MS };
}

/**
 * Returns the NodeChaos that is draining the node now. A drain begins only once the node has set
 * `status.started`, and so is counting the duration.
 */
function runningDrain({ client }: ControllerContext, nodeName: string) {
  const injection = injectionsOfKind(client, 'NodeChaos').find(({ spec, status }) => {
    const isRunning = status?.started && !status.ended && !spec.stop;
    return (
      spec.nodeName === nodeName && isRunning && (spec.fault as NodeChaosSpec).action === 'drain'
    );
  });
  if (injection === undefined) return undefined;
  const experiment = client.informer(CHAOS_KINDS.NodeChaos).get(injection.spec.experiment);
  return experiment?.metadata.uid === injection.spec.experiment.uid ? experiment : undefined;
}

/**
 * Writes the Node's drain annotation, or removes it, and cordons or uncordons the node in the same
 * patch. A node that was cordoned before the drain stays cordoned.
 */
async function writeNote(
  { client }: ControllerContext,
  node: Node,
  note: DrainNote | undefined,
): Promise<void> {
  const { name, resourceVersion } = node.metadata;
  const before = drainNoteOf(node);
  const annotations = { [DRAIN_ANNOTATION]: note === undefined ? null : JSON.stringify(note) };
  const isChanged = (before === undefined || note === undefined) && !(before ?? note)?.wasCordoned;
  const body = isChanged
    ? { metadata: { annotations, resourceVersion }, spec: { unschedulable: note ? true : null } }
    : { metadata: { annotations } };
  await client.patch('Node', { name }, { type: 'merge', body });
}

async function evictOrWarn(
  { client, events }: ControllerContext,
  drain: Experiment<NodeChaosSpec>,
  pod: Pod,
): Promise<boolean> {
  const outcome = await maybeEvict(client, pod, { ignoresBudgets: ignoresBudgets(drain) });
  if (typeof outcome === 'boolean') return outcome;
  const remedy =
    outcome.status.code === 429 ? ' spec.ignoreDisruptionBudgets: true overrides it.' : '';
  const message = `Pod ${keyOf(pod)} stays on ${pod.spec.nodeName} for now: ${outcome.message}${remedy}`;
  events.event(drain, 'Warning', 'EvictionRefused', message);
  return false;
}
