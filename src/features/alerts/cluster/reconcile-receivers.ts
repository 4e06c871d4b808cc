/**
 * Runs a notifier for each AlertReceiver. The leader reports the cluster's problems, and every
 * replica reports a lost quorum.
 */

import type { ControllerContext } from '../../../../agents/cluster/common/controller.ts';
import { withTransitionTimes } from '../../../../agents/cluster/common/transition-times.ts';
import { sameStatus } from '../../../../agents/common/writes.ts';
import { runReconciler } from '../../../client/reconciler.ts';
import type { Answers } from '../../../extension/host.ts';
import { messageOf } from '../../../lib/errors.ts';
import { runYielding } from '../../../lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../lib/iso-seconds.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import { ALERT_RECEIVERS, type AlertReceiver } from '../kinds/alert-receiver.ts';
import { Notifier, type NotifierContext, type NotifierOptions } from './notifier.ts';
import { fromStored, toStored } from './stored-alerts.ts';

type Rounds = {
  readonly name: string;
  optionsOf(receiver: AlertReceiver): NotifierOptions;
  round(receiver: AlertReceiver, notifier: Notifier): Promise<void>;
};

/** What is saved in the status. Without an `outcome`, the Healthy condition stays unchanged. */
type Progress = Pick<Notifier, 'alerts' | 'outcome'>;

const ROUND_SECONDS = { min: 1, max: 10 };
/** How many receivers are served at once. The others wait only if this many are stalled. */
const CONCURRENCY = 8;
/**
 * How long Alertmanager keeps a problem's alert that is not repeated. It is long, so that a lost
 * uplink does not look as if all problems were resolved.
 */
const PROBLEM_LIFETIME_MS = 24 * 3_600_000;
/**
 * The same for the alert about a lost quorum. It is short, because that alert is tracked only in
 * memory, and a node that restarts never sends its end.
 */
const QUORUM_LIFETIME_MS = 300_000;

/** The body of the controller. */
export function reportProblems(
  context: ControllerContext,
  findings: Answers['findings'],
): Promise<void> {
  const { events, logger, signal } = context;
  // A failed write is only logged: a store that refuses writes is itself a problem that must be
  // sent. The next round writes again.
  const save = (receiver: AlertReceiver, progress: Progress) =>
    patchStatus(context, receiver, progress).catch((error: unknown) => {
      const facts = { receiver: receiver.metadata.name, error: messageOf(error) };
      if (!signal.aborted) logger.warn(facts, 'the status of an AlertReceiver was not written');
    });
  return runRounds(context, {
    name: 'alerts',
    optionsOf: (receiver) => ({
      alerts: fromStored(receiver.status),
      hasHeartbeat: true,
      lifetimeMs: PROBLEM_LIFETIME_MS,
      // The event omits the alert's summary, because those who may read events may not be allowed
      // to read the object that the alert is about.
      onSent: ({ labels, endsAt }) =>
        events.event(
          receiver,
          'Normal',
          'Sent',
          `Sent the ${endsAt ? 'end' : 'start'} of ${labels['alertname']}`,
        ),
    }),
    async round(receiver, notifier) {
      const found = await findings(signal);
      if (found === undefined) return;
      await notifier.observe(receiver, found);
      // Save before delivering too: the next leader must know of every alert whose start was sent,
      // or it would never send the end. The last outcome is left out, since it may belong to an
      // earlier version of the spec.
      await save(receiver, { alerts: notifier.alerts, outcome: undefined });
      await notifier.deliver(receiver);
      await save(receiver, notifier);
    },
  });
}

/**
 * Reports a lost quorum until the signal fires. Reads only the local replica, and writes nothing.
 */
export function reportQuorum(
  context: NotifierContext,
  findings: Answers['quorumFindings'],
): Promise<void> {
  return runRounds(context, {
    name: 'quorum-alerts',
    optionsOf: () => ({ alerts: [], hasHeartbeat: false, lifetimeMs: QUORUM_LIFETIME_MS }),
    async round(receiver, notifier) {
      await notifier.observe(receiver, await findings());
      if (notifier.alerts.length > 0) await notifier.deliver(receiver);
    },
  });
}

async function runRounds(context: NotifierContext, rounds: Rounds): Promise<void> {
  const receivers = context.client.informer(ALERT_RECEIVERS.name);
  const notifiers = new Map<string, { uid: string | undefined; notifier: Notifier }>();
  const reconciler = runReconciler({
    ...context,
    name: rounds.name,
    concurrency: CONCURRENCY,
    timeoutMs: 'none',
    // Subscribe below instead: the reconciler would wait for a watch to sync, which needs a quorum.
    watches: [],
    async reconcile(name) {
      const receiver = receivers.get({ name });
      const uid = receiver?.metadata.uid;
      if (notifiers.get(name)?.uid !== uid) notifiers.delete(name);
      if (receiver === undefined) return { kind: 'done' };
      const notifier =
        notifiers.get(name)?.notifier ?? new Notifier(context, rounds.optionsOf(receiver));
      notifiers.set(name, { uid, notifier });
      await rounds.round(receiver, notifier);
      const { holdSeconds, heartbeatSeconds } = receiver.spec;
      const seconds = Math.min(ROUND_SECONDS.max, holdSeconds / 2, heartbeatSeconds || Infinity);
      return { kind: 'again', afterMs: Math.max(ROUND_SECONDS.min, seconds) * 1000 };
    },
  });
  const unsubscribe = receivers.subscribe((event) => {
    const isOnlyStatus =
      event.type === 'modified' &&
      event.object.metadata.generation === event.previous.metadata.generation;
    if (!isOnlyStatus) reconciler.add(event.key.name);
  });
  await reconciler.stopped.finally(unsubscribe);
}

/**
 * Patches the status without a resourceVersion, so that a concurrent change of the spec cannot
 * cause a conflict and lose the record of a delivery.
 */
async function patchStatus(
  context: ControllerContext,
  { metadata }: AlertReceiver,
  { alerts, outcome }: Progress,
): Promise<void> {
  const { client, clock, events } = context;
  const { name, uid } = metadata;
  const observedGeneration = Number(metadata.generation);
  const ledger = await runYielding(toStored(alerts), clock);
  const stored = client.informer(ALERT_RECEIVERS.name).get({ name });
  if (stored === undefined || stored.metadata.uid !== uid) return;
  const before = findCondition(stored, 'Healthy');
  const healthy = outcome ? { type: 'Healthy', observedGeneration, ...healthOf(outcome) } : before;
  const status = withTransitionTimes(
    {
      ...ledger,
      firing: alerts.filter(({ state, endsAt }) => state !== 'Pending' && !endsAt).length,
      queued: alerts.filter(({ state, endsAt }) => state === 'Unsent' || endsAt).length,
      conditions: healthy ? [healthy] : [],
    },
    stored.status,
    isoSeconds(clock.nowMs()),
  );
  if (sameStatus(status, stored.status)) return;
  const body = { metadata: { uid }, status: { furtherAlerts: null, ...status } };
  await client.patch(
    ALERT_RECEIVERS.name,
    { name },
    { type: 'merge', body },
    { subresource: 'status' },
  );
  if (typeof outcome === 'object' && outcome.message !== before?.message)
    events.event(stored, 'Warning', outcome.reason, outcome.message);
}

function healthOf(outcome: NonNullable<Notifier['outcome']>) {
  if (outcome === 'untried')
    return { status: 'Unknown', reason: 'NotTried', message: 'there was nothing to send yet' };
  if (outcome === 'delivered')
    return { status: 'True', reason: 'Delivered', message: 'the last request was accepted' };
  return { status: 'False', ...outcome };
}
