/** The timer of a replica's local snapshots, and their route on the control socket. */

import {
  type CallableAgent,
  type NodeAgentContext,
  type NodeAgentDeps,
  nodeAgent,
} from '../../../agents/node/common/node-agent.ts';
import {
  HOUSEKEEPING_FAULTS,
  standingCondition,
} from '../../../agents/node/common/standing-condition.ts';
import { syncQueue } from '../../../agents/node/common/sync-queue.ts';
import type { ReconcileResult } from '../../client/types.ts';
import type { ControlRoutes } from '../../control/server.ts';
import { backoffMs } from '../../lib/backoff.ts';
import { parseDurationMs } from '../../lib/duration.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { KeyedMutex } from '../../lib/keyed-mutex.ts';
import { VERSION } from '../../lib/version.ts';
import type { BackupComponents } from '../../recovery/backup.ts';
import { outdatedSnapshots } from '../../recovery/snapshots/purge-snapshots.ts';
import {
  dueInMs,
  listSnapshots,
  type SnapshotFile,
} from '../../recovery/snapshots/snapshot-files.ts';
import type { SnapshotOptions } from '../../recovery/snapshots/take-snapshot.ts';
import type { NodeContext } from '../context.ts';

export type SnapshotsAgentOptions = SnapshotOptions & {
  /** Undefined: only on request. */
  readonly intervalMs: number | undefined;
};

/**
 * The first check waits, because the node's start needs the disk, and the clock may not be set yet.
 */
const FIRST_CHECK_MS = 5 * 60_000;
/**
 * The longest time between checks. Timers do not notice a jump of the wall clock or a suspended
 * machine.
 */
const RECHECK_MS = 3_600_000;
/**
 * Retries begin soon, so that the alert for a disk that was full for a moment does not last an
 * hour.
 */
const RETRY = { initialMs: 30_000, maxMs: RECHECK_MS };
const FINE = {
  status: 'False',
  reason: 'SnapshotsFine',
  message: 'no snapshot is overdue',
} as const;

/** Starts the agent, and returns its routes. */
export async function startSnapshots(
  { core, config, paths, shared, stops }: NodeContext,
  parts: Pick<NodeAgentDeps, 'actors' | 'client'>,
): Promise<ControlRoutes> {
  const directory = config.snapshotDir || paths.snapshots;
  const agent = createSnapshotsAgent(
    { ...shared, ...parts, nodeName: config.nodeName },
    { ...core, clock: shared.clock, product: VERSION },
    {
      directory,
      passphrasePath: paths.snapshotPassphrase,
      retention: config.snapshotRetention,
      reserveBytes: config.diskReserveMib * 1024 ** 2,
      intervalMs: config.snapshots === 'on' ? parseDurationMs(config.snapshotInterval) : undefined,
    },
  );
  stops.add(agent.name, () => agent.stop());
  await agent.start();
  return {
    'GET /snapshots': () => ({ directory }),
    'POST /snapshots': async () => ({ path: await agent.ask((keeper) => keeper.take()) }),
  };
}

/** The paths of this replica's snapshots from before the last change of encryption. */
export const ownOutdatedSnapshots = ({ core, config, paths }: NodeContext): Promise<string[]> =>
  outdatedSnapshots(core, config.snapshotDir || paths.snapshots);

/** Creates the agent, which takes the snapshots of `source`. */
export function createSnapshotsAgent(
  deps: NodeAgentDeps,
  source: BackupComponents,
  options: SnapshotsAgentOptions,
): CallableAgent<SnapshotKeeper> {
  return nodeAgent(
    deps,
    { name: 'snapshots' },
    (agent) => new SnapshotKeeper(agent, source, options),
  );
}

class SnapshotKeeper {
  readonly #agent: NodeAgentContext;
  readonly #source: BackupComponents;
  readonly #options: SnapshotsAgentOptions;
  readonly #setCondition: ReturnType<typeof standingCondition>;
  readonly #mutex = new KeyedMutex();
  /** Monotonic time of the last snapshot, or else of the start. */
  #sinceMs: number;
  /** Failed attempts since the last snapshot. Infinity gives the longest wait. */
  #failures = 0;

  constructor(agent: NodeAgentContext, source: BackupComponents, options: SnapshotsAgentOptions) {
    this.#agent = agent;
    this.#source = source;
    this.#options = options;
    this.#setCondition = standingCondition(agent, HOUSEKEEPING_FAULTS.snapshots);
    this.#sinceMs = agent.clock.monotonicMs();
    const purges = syncQueue(agent, { name: 'snapshot-purge', run: () => this.#replaceOutdated() });
    agent.defer(source.state.encryption.onChange(() => purges.request(0)));
    const { intervalMs } = options;
    if (intervalMs === undefined) {
      this.#setCondition(FINE);
      return;
    }
    const checks = agent.reconcile({
      name: 'snapshots',
      watches: [],
      concurrency: 1,
      timeoutMs: 'none',
      reconcile: async () => {
        const afterMs = Math.min(RECHECK_MS, await this.#takeIfDue(intervalMs));
        return { kind: 'again', afterMs };
      },
    });
    checks.addAfter(agent.nodeName, Math.min(FIRST_CHECK_MS, intervalMs));
  }

  /** Takes a snapshot now, and returns its path. Rejects with disk-failed and `cause; remedy`. */
  async take(): Promise<string> {
    const { clock, log, signal } = this.#agent;
    const { directory } = this.#options;
    const release = await this.#mutex.take(directory, signal);
    try {
      const { takeSnapshot } = await import('../../recovery/snapshots/take-snapshot.ts');
      const path = await takeSnapshot(this.#source, this.#options, signal);
      this.#sinceMs = clock.monotonicMs();
      this.#failures = 0;
      this.#setCondition(FINE);
      log.info({ path }, "saved a snapshot of the cluster's state");
      return path;
    } catch (cause) {
      const remedy = 'repair that or set --snapshot-dir, then run skein snapshot save';
      const text = `no snapshot could be saved in ${directory}: ${messageOf(cause)}; ${remedy}`;
      throw new SkeinError('disk-failed', text, { cause });
    } finally {
      release();
    }
  }

  /** Returns the time until the next check. */
  async #takeIfDue(intervalMs: number): Promise<number> {
    const { clock } = this.#agent;
    const wallMs = clock.nowMs() - ((await this.#newest())?.takenMs ?? -Infinity);
    const waitMs = dueInMs({ wallMs, atLeastMs: clock.monotonicMs() - this.#sinceMs }, intervalMs);
    if (waitMs > 0 && this.#failures === 0) {
      this.#setCondition(FINE);
      return waitMs;
    }
    await this.#takeOrReport();
    return Math.min(intervalMs, this.#waitMs());
  }

  /**
   * Replaces the snapshots from before the last change of encryption. It takes a new snapshot,
   * which deletes the outdated ones, so the replica is never without a snapshot.
   */
  async #replaceOutdated(): Promise<ReconcileResult> {
    const { directory } = this.#options;
    // Wait for a snapshot in progress: it may have begun before the change of encryption.
    const release = await this.#mutex.take(directory, this.#agent.signal);
    const outdated = await outdatedSnapshots(this.#source, directory)
      // `skein secrets status` reports this error.
      .catch(() => undefined)
      .finally(release);
    if (outdated?.length === 0) return { kind: 'done' };
    if (outdated !== undefined) await this.#takeOrReport();
    return { kind: 'again', afterMs: this.#waitMs() };
  }

  /**
   * Returns the newest snapshot. An unreadable folder counts as empty; the attempt to take a
   * snapshot then reports the error.
   */
  async #newest(): Promise<SnapshotFile | undefined> {
    const files = listSnapshots(this.#options.directory, this.#source.cluster.node);
    return (await files.catch(() => [])).at(-1);
  }

  #waitMs(): number {
    if (this.#failures === 0) return RECHECK_MS;
    return backoffMs(this.#failures - 1, RETRY, this.#agent.random);
  }

  async #takeOrReport(): Promise<void> {
    const { log, signal } = this.#agent;
    const before = await this.#newest();
    await this.take().catch(async (error: unknown) => {
      if (signal.aborted) return;
      // If the snapshot was saved and only the clean-up failed, use the longest wait. Quick retries
      // would each save a snapshot, and push the older snapshots out of the retention.
      const isSaved = (await this.#newest())?.path !== before?.path;
      this.#failures = isSaved ? Infinity : this.#failures + 1;
      log.warn({}, messageOf(error));
      this.#setCondition({ status: 'True', reason: 'SnapshotFailed', message: messageOf(error) });
    });
  }
}
