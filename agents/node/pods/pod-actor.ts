/**
 * The actor of one pod, the kubelet's pod worker. It feeds messages to `reduce`, performs the actions,
 * and passes the new record to the prober and the status manager.
 */

import type { ActorContext, Behaviour, ReplyRef } from '../../../src/actors/types.ts';
import type { Pod } from '../../common/kinds.ts';
import { type Admission, admitPod } from './admission/pod-admitter.ts';
import { ClockSteps } from './common/deadlines.ts';
import { podSubject } from './common/events.ts';
import { graceSecondsOf, uidOf } from './common/pod-spec.ts';
import { CONTAINER_EFFECTS } from './containers/container-effects.ts';
import type { PodScope, PodServices } from './deps.ts';
import { inspectPod } from './lifecycle/adopt.ts';
import { LIFECYCLE_EFFECTS, type LifecycleScope } from './lifecycle/lifecycle-effects.ts';
import type { ContainerSummary } from './ports.ts';
import { Prober } from './probes/prober.ts';
import { initialRecord, type ReducedRecord, reduce } from './reduce.ts';
import { SANDBOX_EFFECTS } from './sandbox/sandbox-effects.ts';
import { isStoppedInPlace } from './shutdown/shutdown-state.ts';
import { type Rejection, shutdownEviction } from './state/pod.ts';
import type { PodAction, PodMessage, RecordMessage } from './state/protocol.ts';
import type { Effects } from './state/step.ts';
import { describePod } from './status/describe.ts';
import { observePod } from './status/pod-status.ts';
import { StatusManager } from './status/status-manager.ts';
import { scheduleVolumeRefresh, VOLUME_EFFECTS } from './volumes/volumes-effects.ts';

export type PodStart = {
  /** The latest version of the Pod; called again when the actor restarts. */
  readonly pod: () => Pod;
  /** Lists the pod's containers in the runtime. */
  readonly containers: (signal: AbortSignal) => Promise<readonly ContainerSummary[]>;
  readonly admission: Admission;
  /** Called when the pod has terminated, before its final status is written. Idempotent. */
  readonly onTerminated: () => void;
  /** Called when nothing of the pod is left on the node; the actor then stops. */
  readonly onCleanedUp: () => void;
  /** Called when a finished pod has nothing left to do but be deleted. If true, the actor stops. */
  readonly retire: () => boolean;
};

/** Timers overflow on delays of weeks, so a longer wait is split. */
const WAKE_MS_MAX = 3_600_000;

type WorkerScope = LifecycleScope & { readonly cancelStarts: () => void };

const EFFECTS: Effects<PodAction, WorkerScope> = {
  ...LIFECYCLE_EFFECTS,
  ...VOLUME_EFFECTS,
  ...SANDBOX_EFFECTS,
  ...CONTAINER_EFFECTS,
  'cancel-starts': (_, { cancelStarts }) => cancelStarts(),
  'record-event': ({ event, container }, { services, record }) =>
    services.events.record(podSubject(record.pod, container), event),
  'log-warning': ({ facts, message }, { context }) => context.log.warn(facts, message),
};

/** The behaviour of a pod's actor. It adopts existing containers and admits the pod first. */
export function podBehaviour(
  services: PodServices,
  start: PodStart,
): Behaviour<PodMessage, PodWorker> {
  return {
    mailbox: { capacity: 1024, onFull: () => 'drop-oldest' },
    async init(context) {
      const { signal } = context;
      const listed = await start.containers(signal);
      const pod = start.pod();
      const adopted = await inspectPod(services, pod, listed, signal);
      const restartBackoff = services.settings.backoff;
      const { clock } = services;
      const clockSteps = new ClockSteps(clock);
      const isClockInDoubt = clock.isInDoubt?.() ?? false;
      const facts = { restartBackoff, runtime: services.runtime.name, adopted, isClockInDoubt };
      const record = initialRecord(pod, facts, clock.nowMs());
      const rejection = await admitPod(services, record, start.admission, signal);
      const worker = new PodWorker({ services, context, start }, record, clockSteps);
      worker.begin(rejection);
      return worker;
    },
    receive(worker, message) {
      worker.handle(message);
      return worker;
    },
  };
}

class PodWorker {
  #record: ReducedRecord;
  readonly #services: PodServices;
  readonly #context: ActorContext<PodMessage>;
  readonly #start: PodStart;
  readonly #status: StatusManager;
  readonly #prober: Prober;
  readonly #clockSteps: ClockSteps;
  readonly #timeSync: (sync: () => ReducedRecord) => void;
  #terminating = new AbortController();
  /** Senders of `evict` and `stop-in-place` that wait for the pod to stop. */
  readonly #evictors: ReplyRef<'ended'>[] = [];
  /** Senders of `await-status`. */
  readonly #statusWaiters: ReplyRef<'written'>[] = [];

  constructor(
    { services, context, start }: Pick<PodScope, 'services' | 'context'> & { start: PodStart },
    record: ReducedRecord,
    clockSteps: ClockSteps,
  ) {
    this.#record = record;
    this.#services = services;
    this.#context = context;
    this.#start = start;
    this.#status = new StatusManager(services, context, record.pod);
    this.#prober = new Prober(services, context);
    this.#timeSync = services.metrics.podWorker(record);
    this.#clockSteps = clockSteps;
    context.signal.addEventListener('abort', () => services.memoryGate.forget(this.#record.pod));
  }

  begin(rejection: Rejection | undefined): void {
    scheduleVolumeRefresh(this.#scope());
    const { shutdown } = this.#services;
    const { pod } = this.#record;
    if (shutdown.hasEnded(uidOf(pod))) {
      this.#dispatch({ kind: 'evicted', order: shutdownEviction(graceSecondsOf(pod)) });
    } else if (rejection) this.#dispatch({ kind: 'rejected', rejection });
    else this.#dispatch({ kind: shutdown.isUnderway() ? 'shutdown-announced' : 'sync' });
  }

  handle(message: PodMessage): void {
    const byMs = this.#clockSteps.take();
    if (byMs !== 0) this.#dispatch({ kind: 'clock-stepped', byMs });
    const isTrustedNow = this.#record.clockDoubt && !this.#services.clock.isInDoubt?.();
    if (isTrustedNow) this.#dispatch({ kind: 'clock-trusted' });
    const forRecord = this.#route(message);
    if (forRecord) this.#dispatch(forRecord);
  }

  /** Handles the actor's own share of a message and returns the share for `reduce`, if any. */
  #route(message: PodMessage): RecordMessage | undefined {
    switch (message.kind) {
      case 'pod-changed':
        this.#status.observe(message.pod);
        return message;
      case 'mirror-seen':
        this.#status.useMirror(message.mirror);
        return message;
      case 'write-status':
        this.#status.write(this.#record);
        return { kind: 'sync' };
      case 'status-written':
        this.#status.written(message.status, message.outcome);
        return { kind: 'sync' };
      case 'probe-due':
        this.#prober.run(this.#record, message);
        return undefined;
      case 'probed': {
        // Nearly all probe results change nothing, so they do not trigger a sync.
        const update = this.#prober.onResult(this.#record, message);
        return update && { kind: 'probe-updated', name: message.name, update };
      }
      case 'volumes-refresh-due':
        scheduleVolumeRefresh(this.#scope());
        return message;
      case 'evict':
        this.#evictors.push(message.replyTo);
        return { kind: 'evicted', order: message.order };
      case 'stop-in-place':
        this.#evictors.push(message.replyTo);
        return { kind: 'shutdown-due', graceSeconds: message.graceSeconds };
      case 'await-status':
        this.#statusWaiters.push(message.replyTo);
        return { kind: 'sync' };
      case 'observe':
        message.replyTo.tell(observePod(this.#record, this.#services.settings));
        return undefined;
      case 'describe':
        message.replyTo.tell(describePod(this.#record, this.#services.settings.hostIPs));
        return undefined;
      case 'cleaned-up':
        this.#start.onCleanedUp();
        this.#context.stop();
        return undefined;
      default:
        return message;
    }
  }

  #dispatch(message: RecordMessage): void {
    this.#timeSync(() => this.#sync(message));
    const { sandbox, isHeldDown: was = false } = this.#record;
    const isHeldDown = sandbox.kind === 'ready' && this.#services.isHeldDown(sandbox.id);
    if (isHeldDown !== was) this.#sync({ kind: 'held-down', isHeldDown });
  }

  #sync(message: RecordMessage): ReducedRecord {
    const { record, actions, wakeAtMs } = reduce(
      this.#record,
      message,
      this.#services.clock.nowMs(),
    );
    this.#record = record;
    for (const action of actions) perform(action, this.#scope());
    this.#requeue(wakeAtMs);
    this.#prober.sync(record);
    this.#services.memoryGate.observe(record);
    const { kind } = record.lifecycle;
    const hasTerminated = kind !== 'active' && kind !== 'stopping';
    if (hasTerminated) this.#start.onTerminated();
    if (hasTerminated || isStoppedInPlace(record)) {
      for (const evictor of this.#evictors.splice(0)) evictor.tell('ended');
    }
    if (kind !== 'gone') this.#status.changed(record);
    const isWritten = kind === 'gone' || this.#status.isWritten(record);
    if (isWritten) for (const waiter of this.#statusWaiters.splice(0)) waiter.tell('written');
    if (kind === 'finished' && isWritten && this.#start.retire()) this.#context.stop();
    return record;
  }

  #requeue(atMs: number | undefined): void {
    if (atMs === undefined) {
      this.#context.cancelTimer('sync');
      return;
    }
    const delayMs = Math.min(WAKE_MS_MAX, Math.max(1, atMs - this.#services.clock.nowMs()));
    this.#context.startTimer('sync', delayMs, { kind: 'sync' });
  }

  #scope(): WorkerScope {
    return {
      services: this.#services,
      context: this.#context,
      record: this.#record,
      status: this.#status,
      terminating: this.#terminating.signal,
      signalTermination: () => this.#terminating.abort(),
      cancelStarts: () => {
        this.#terminating.abort();
        // Later starts need a fresh signal: the pod starts again if the shutdown is cancelled.
        this.#terminating = new AbortController();
      },
    };
  }
}

function perform<Kind extends PodAction['kind']>(
  action: Extract<PodAction, { kind: Kind }> & { kind: Kind },
  scope: WorkerScope,
): void {
  const kind: Kind = action.kind;
  EFFECTS[kind](action, scope);
}
