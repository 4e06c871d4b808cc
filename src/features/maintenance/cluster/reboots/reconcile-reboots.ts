/** Performs the steps of reboots, and writes the status of the policies. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { maybeEvict, podsToDrain } from '../../../../../agents/cluster/common/drain.ts';
import { addNodeIndex } from '../../../../../agents/cluster/common/pod-index.ts';
import { isPodActive } from '../../../../../agents/cluster/common/pods.ts';
import { withTransitionTimes } from '../../../../../agents/cluster/common/transition-times.ts';
import type { Node } from '../../../../../agents/common/kinds.ts';
import { REBOOT_ANNOTATION } from '../../../../../agents/common/node-maintenance.ts';
import { sameStatus, writeStatus } from '../../../../../agents/common/writes.ts';
import { keyOf } from '../../../../client/keys.ts';
import { runReconciler } from '../../../../client/reconciler.ts';
import type { ReconcileResult } from '../../../../client/types.ts';
import { observeLease, release, take } from '../../../../extension/disruption/lease.ts';
import { unreachable } from '../../../../lib/invariant.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import { REBOOT_POLICIES, type RebootPolicy } from '../../kinds/reboot-policy.ts';
import { claimOf, decideReboot, type Step } from './decide-reboot.ts';
import { decideStatus, REMEDIES, type Standing } from './decide-status.ts';
import type { RebootPorts } from './facts.ts';
import { observe, policyOf, readPolicies } from './observe.ts';
import { RESULT_ANNOTATION, type RebootResult, rebootResultOf } from './reboot-result.ts';
import { Reports } from './reports.ts';

type Context = ControllerContext & { readonly reports: Reports; readonly ports: RebootPorts };

const KEY = 'all';
/**
 * The requeue delays: `active` while a node drains or reboots, `waiting` while a node is queued.
 */
const AGAIN_MS = { active: 2_000, waiting: 10_000 };

/** Runs until the context's signal fires. */
export function runReboots(controller: ControllerContext, ports: RebootPorts): Promise<void> {
  const context = { ...controller, ports, reports: new Reports(controller, ports) };
  addNodeIndex(context.client.informer('Pod'));
  return runReconciler({
    ...controller,
    name: 'reboots',
    concurrency: 1,
    timeoutMs: 'none',
    watches: [
      { kind: REBOOT_POLICIES.name, keys: () => [KEY] },
      {
        kind: 'Node',
        keys: ({ metadata }) => (metadata.annotations?.[REBOOT_ANNOTATION] ? [KEY] : []),
        prefilter: [REBOOT_ANNOTATION],
      },
    ],
    reconcile: () => reconcile(context),
  }).stopped;
}

async function reconcile(context: Context): Promise<ReconcileResult> {
  const dueMs = await advance(context);
  const isHolding = await release(context, 'RebootPolicy', ({ node: name }) => {
    const node = context.client.informer('Node').get({ name });
    const result = node && rebootResultOf(node);
    return result !== undefined && result.reason !== 'RebootCancelled';
  });
  const afterMs = Math.min(dueMs, isHolding ? AGAIN_MS.active : Infinity);
  return afterMs === Infinity ? { kind: 'done' } : { kind: 'again', afterMs };
}

/** Takes one step, and returns the time until the next. */
async function advance(context: Context): Promise<number> {
  const { client, reports, signal } = context;
  await client.informer('Pod').whenIndexed(signal);
  const askInMs = await reports.refresh();
  const situation = await observeLease(context);
  const { world, policies } = observe(context, { situation, reportOf: (name) => reports.of(name) });
  const step = decideReboot(world);
  const node = step && client.informer('Node').get({ name: step.node.name });
  if (step?.kind === 'note' && step.node.note === undefined) {
    // Ask the node again before draining it. Its report may be `periodSeconds` old, and somebody
    // may have rebooted the machine since.
    await reports.order(step.node.name, {});
    const isCurrent = sameStatus(reports.of(step.node.name), step.node.report);
    if (!isCurrent) return 0;
  }
  if (step?.kind === 'note' || step?.kind === 'order')
    await take(context, claimOf(step.node), situation);
  if (step && node) await perform(context, node, step);
  if (step?.kind === 'note' || step?.kind === 'end') return 0;
  for (const [policy, facts] of policies) {
    await recordStanding(context, policy, decideStatus(facts, world, step));
  }
  if (policies.size === 0) return Infinity;
  if (step?.node.note) return AGAIN_MS.active;
  const isWaiting = world.nodes.some(({ report }) => report?.isRequired);
  return Math.min(askInMs, isWaiting ? AGAIN_MS.waiting : Infinity);
}

async function perform(context: Context, node: Node, step: Step): Promise<void> {
  const time = isoSeconds(context.clock.nowMs());
  const { message } = step;
  switch (step.kind) {
    case 'wait':
      return;
    case 'evict':
      return evictPods(context, node);
    case 'order':
      return context.reports.order(step.node.name, { endBoot: step.endBoot });
    case 'note': {
      const note = JSON.stringify({ ...step.note, since: time });
      await patchNode(context, node, { note, result: null, spec: { unschedulable: true } });
      return recordEvent(context, node, ['Normal', step.note.phase, message]);
    }
    case 'end': {
      const {
        reason,
        node: { note, report },
      } = step;
      const bootId = (report ?? note)?.bootId ?? '';
      const result = JSON.stringify({ reason, message, time, bootId } satisfies RebootResult);
      const spec = note?.wasCordoned ? {} : { unschedulable: null };
      await patchNode(context, node, { note: null, result, spec });
      return recordEvent(context, node, [
        reason in REMEDIES ? 'Warning' : 'Normal',
        reason,
        message,
      ]);
    }
    default:
      return unreachable(step);
  }
}

/** Rejects with a conflict if the Node has changed since the decision. Null deletes. */
async function patchNode(
  { client }: Context,
  { metadata: { name, resourceVersion } }: Node,
  change: { readonly note: string | null; readonly result: string | null; readonly spec: object },
): Promise<void> {
  const annotations = { [REBOOT_ANNOTATION]: change.note, [RESULT_ANNOTATION]: change.result };
  const body = { metadata: { resourceVersion, annotations }, spec: change.spec };
  await client.patch('Node', { name }, { type: 'merge', body });
}

async function evictPods(context: Context, node: Node): Promise<void> {
  for (const pod of podsToDrain(context.client, node).filter(isPodActive)) {
    const outcome = await maybeEvict(context.client, pod);
    if (typeof outcome === 'boolean') continue;
    const message = `Pod ${keyOf(pod)} stays on ${node.metadata.name} for now: ${outcome.message}`;
    context.events.event(pod, 'Normal', 'EvictionRefused', message);
  }
}

/** Records an event of the node and of its policy. */
function recordEvent(
  { client, events }: Context,
  node: Node,
  event: readonly [type: 'Normal' | 'Warning', reason: string, message: string],
): void {
  const policy = policyOf(node, readPolicies(client));
  events.event(node, ...event);
  if (policy) events.event(policy, ...event);
}

async function recordStanding(
  { client, clock, events }: Context,
  policy: RebootPolicy,
  { healthy, ...counts }: Standing,
): Promise<void> {
  const observedGeneration = Number(policy.metadata.generation ?? 0);
  const conditions = [{ type: 'Healthy', ...healthy, observedGeneration }];
  const status = withTransitionTimes(
    { ...counts, conditions },
    policy.status,
    isoSeconds(clock.nowMs()),
  );
  if (!(await writeStatus(client, REBOOT_POLICIES.name, policy, status))) return;
  const { reason, message } = healthy;
  // For the reasons in REMEDIES, `perform` has already recorded an event at the end of the attempt.
  const isNews = reason !== findCondition(policy, 'Healthy')?.reason && !(reason in REMEDIES);
  if (healthy.status === 'False' && isNews) events.event(policy, 'Warning', reason, message);
}
