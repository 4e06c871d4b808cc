/**
 * Drives one run through its steps. All progress is in the run's status. Only the start times of
 * attempts and waits are in memory, so timeouts restart under a new leader.
 */

import { allUsersOf } from '../../../../../agents/cluster/common/volume-index.ts';
import { deleteIfPresent, writeStatus } from '../../../../../agents/common/writes.ts';
import { keyOf } from '../../../../client/keys.ts';
import { goDurationMs } from '../../../../lib/duration.ts';
import { hasCode, messageOf } from '../../../../lib/errors.ts';
import { runInSharedBudget, type Steps as Work } from '../../../../lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import type { BackupRun, Step } from '../../kinds/backup-run.ts';
import type { BackupSchedule } from '../../kinds/backup-schedule.ts';
import { failedSteps, titleOf } from '../../kinds/run-steps.ts';
import type { BackupReport } from '../../protocol/backup-orders.ts';
import {
  abandon,
  afterReport,
  describeSteps,
  nextStep,
  phaseOf,
  readsSnapshot,
  siblingOf,
  withChange,
  withDoubt,
} from './decide-run.ts';
import { conditionOf, isTrialDue, repositoryDigest } from './decide-schedule.ts';
import { hasHooks } from './hooks.ts';
import { type Context, indexedRuns } from './objects.ts';
import { type ChosenClaim, CLAIMS_MAX, isChosen, planRun } from './plan-run.ts';
import {
  type Prepared,
  prepareStep,
  type StepContext,
  type Waiting,
  windowOf,
} from './prepare-step.ts';
import { whyDoubtful } from './snapshots.ts';

/** The longest wait for a node, a mount or a Secret. A fail-over of a volume takes less. */
const WAIT_MS_MAX = 60_000;
const RETRY_PAUSE_MS = 10_000;

export class RunDriver {
  readonly #context: Context;
  /** Monotonic times at which an attempt or a wait began. */
  readonly #since = new Map<string, number>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** Plans the run, or orders its next step once, and writes the result. */
  async advance(run: BackupRun): Promise<void> {
    const schedule = this.#context.client
      .informer('backupschedules.skein.io')
      .get({ name: run.spec.schedule });
    const steps = await this.#nextSteps(run, schedule);
    await this.#write(run, schedule, steps);
  }

  async #nextSteps(run: BackupRun, schedule: BackupSchedule | undefined): Promise<readonly Step[]> {
    const { steps = [], repository } = run.status ?? {};
    if (schedule === undefined)
      return abandon(steps, `there is no BackupSchedule ${run.spec.schedule}`);
    if (run.status === undefined) return this.#plan(run, schedule);
    if (repository !== repositoryDigest(schedule))
      return abandon(steps, 'spec.repository has changed');
    const step = nextStep(steps);
    this.#renewWindows(run, steps);
    return step ? this.#attempt({ ...this.#context, schedule, run, steps, step }) : steps;
  }

  async #plan(run: BackupRun, schedule: BackupSchedule): Promise<readonly Step[]> {
    const { nodes, clock } = this.#context;
    return planRun(schedule.spec, {
      images: schedule.spec.images ? await nodes.loadedImages() : [],
      replicas: nodes.replicas(),
      claims: await runInSharedBudget(this.#context, chosenClaims(this.#context, schedule)),
      // While damage is suspected, every run gets a trial restore: restic deduplicates against data
      // that may be damaged, so a new run can be unreadable too.
      verifies:
        schedule.status?.unreadableSince !== undefined ||
        (run.spec.verify ?? isTrialDue(schedule, clock.nowMs())),
    });
  }

  async #attempt(context: StepContext): Promise<readonly Step[]> {
    const { nodes, signal, schedule, run, steps, step } = context;
    const id = [run.metadata.uid, step.action, step.subject, step.round, step.failures].join(' ');
    const elapsedMs = this.#elapsedMs(id);
    if (step.failures && elapsedMs < RETRY_PAUSE_MS) return steps;
    if (elapsedMs > Number(goDurationMs(schedule.spec.timeout))) {
      const message = `it took longer than ${schedule.spec.timeout}; check the link, or raise spec.timeout`;
      return this.#conclude(context, { kind: 'failed', isFinal: true, message });
    }
    let outcome = await prepareStep(context).catch(asFailure);
    if (outcome.kind === 'task') {
      const { node, task } = outcome;
      if ('from' in task && task.from !== node) this.#since.delete(`wait ${task.from}`);
      if (node !== step.node) return withChange(steps, step, { node });
      outcome = await nodes.send(node, { kind: 'perform', id, task }, context).catch(
        (error: unknown): Waiting => ({
          kind: 'waiting',
          node,
          why: `node ${node}: ${messageOf(error)}`,
        }),
      );
      signal.throwIfAborted();
      if (outcome.kind !== 'waiting') this.#since.delete(`wait ${node}`);
    }
    if (outcome.kind !== 'waiting') {
      this.#since.delete(`wait ${id}`);
      return this.#conclude(context, outcome);
    }
    const { why: message, node } = outcome;
    if (this.#elapsedMs(`wait ${node ?? id}`) < WAIT_MS_MAX)
      return withChange(steps, step, { message });
    const isSnapshotLost = readsSnapshot(steps, step);
    return this.#conclude(
      context,
      isSnapshotLost ? { kind: 'lapsed', message } : { kind: 'failed', isFinal: true, message },
    );
  }

  async #conclude(
    { client, events, schedule, run, steps, step }: StepContext,
    report: BackupReport,
  ): Promise<readonly Step[]> {
    if (report.kind === 'failed' || report.kind === 'lapsed') {
      events.event(
        run,
        'Warning',
        'AttemptFailed',
        `Failed for ${titleOf(step)}: ${report.message}`,
      );
    }
    if (step.action === 'Prune' && report.kind === 'done') {
      for (const old of indexedRuns(client, run.spec.schedule)) {
        const { name } = old.metadata;
        const isLost = report.incomplete?.includes(name);
        if (isLost)
          events.event(
            schedule,
            'Warning',
            'RunLost',
            `The repository has lost snapshots of run ${name}; check its disk`,
          );
        if (isLost || !report.kept?.includes(name))
          await deleteIfPresent(client, 'backupruns.skein.io', old);
      }
    }
    return afterReport(steps, step, withDoubt(report, whyDoubtful(client, steps, step)));
  }

  /**
   * Renews the hook window of each pod whose post hook is pending, so that its node does not run
   * the hook early. Errors are ignored: if a window expires, the PostHook step reports `lapsed`.
   */
  #renewWindows(run: BackupRun, steps: readonly Step[]): void {
    const context = this.#context;
    for (const step of steps) {
      if (step.action !== 'PreHook' || step.node === undefined) continue;
      if (siblingOf(steps, step, 'PostHook')?.state !== 'Pending') continue;
      context.nodes
        .send(step.node, { kind: 'renew', window: windowOf(run, step) }, context)
        .catch(() => {});
    }
  }

  async #write(
    run: BackupRun,
    schedule: BackupSchedule | undefined,
    steps: readonly Step[],
  ): Promise<void> {
    const { client, clock, events } = this.#context;
    const now = isoSeconds(clock.nowMs());
    const [phase, message] = [phaseOf(steps), describeSteps(steps)];
    const status = phase === 'Completed' ? 'True' : 'False';
    await writeStatus(client, 'backupruns.skein.io', run, {
      startTime: now,
      ...(schedule && { repository: repositoryDigest(schedule) }),
      ...run.status,
      ...(phase !== 'Running' && { completionTime: now }),
      phase,
      steps,
      conditions: [
        conditionOf(run, { type: 'Complete', status, reason: phase, message }, clock.nowMs()),
      ],
    });
    if (phase === 'Running') return;
    const type = failedSteps(steps).length > 0 ? 'Warning' : 'Normal';
    events.event(schedule ?? run, type, `Run${phase}`, `Run ${run.metadata.name}: ${message}`);
  }

  #elapsedMs(key: string): number {
    const nowMs = this.#context.clock.monotonicMs();
    const sinceMs = this.#since.get(key) ?? nowMs;
    this.#since.set(key, sinceMs);
    return nowMs - sinceMs;
  }
}

/** The claims to save. Stops at `CLAIMS_MAX` + 1, so that `planRun` can report the excess. */
function* chosenClaims({ client }: Context, { spec }: BackupSchedule): Work<ChosenClaim[]> {
  const chosen: ChosenClaim[] = [];
  for (const claim of client.informer('PersistentVolumeClaim').scan()) {
    yield;
    if (!isChosen(spec, claim)) continue;
    const pods: string[] = [];
    for (const pod of allUsersOf(client.informer('Pod'), claim)) {
      yield;
      const isRunning = pod.status?.phase === 'Running' && !pod.metadata.deletionTimestamp;
      if (isRunning && hasHooks(pod)) pods.push(keyOf(pod));
    }
    const volume = client.informer('PersistentVolume').get({ name: claim.spec.volumeName ?? '' });
    if (chosen.push({ claim, volume, pods }) > CLAIMS_MAX) break;
  }
  return chosen;
}

/**
 * Converts an error of `prepareStep`. Only config-invalid fails the step at once. Any other error,
 * such as a write that the API refuses, becomes a wait, which ends after `WAIT_MS_MAX` and so
 * cannot block the run forever.
 */
function asFailure(error: unknown): Prepared {
  const message = messageOf(error);
  const isFinal = hasCode(error, 'config-invalid');
  return isFinal ? { kind: 'failed', isFinal, message } : { kind: 'waiting', why: message };
}
