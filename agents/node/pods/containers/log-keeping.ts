/**
 * Offers each container's log to the `LogKeeper`, which retains logs after their containers are
 * removed. This wraps the runtime's `remove`, because every removal goes through it: a pod's
 * cleanup, the pruning of old runs after a restart, a lost sandbox, and the collection of dead
 * containers.
 */

import { stat, statfs } from 'node:fs/promises';
import { withDeadline } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { hasCode, messageOf } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { Pod } from '../../../common/kinds.ts';
import type {
  ContainerLogs,
  ContainerRun,
  LoggedRun,
  LogKeeper,
} from '../../common/container-logs.ts';
import type { GiveUpWhile } from '../../common/volume-disk.ts';
import { withTimeout } from '../common/deadlines.ts';
import { LABEL, ownedBy } from '../common/labels.ts';
import type { ContainerRuntime, ContainerSummary } from '../ports.ts';

export type LogKeepingDeps = {
  readonly runtime: ContainerRuntime;
  readonly podOf: (uid: string) => Pod | undefined;
  readonly nodeName: string;
  readonly clock: Clock;
  readonly log: Logger;
};

/**
 * The longest time that a removal waits for the keeper. The keeper hard-links the log files and
 * syncs to disk, which takes milliseconds on most disks.
 */
const KEEP_DEADLINE_MS = 2_000;

export class LogKeeping implements ContainerLogs {
  /** The runtime for the pod agent to use. Its `remove` first offers the log to the keeper. */
  readonly runtime: ContainerRuntime;
  readonly #deps: LogKeepingDeps;
  #keeper: LogKeeper | undefined;

  constructor(deps: LogKeepingDeps) {
    this.#deps = deps;
    const hooked: Pick<ContainerRuntime, 'create' | 'remove'> = {
      create: (request, signal) =>
        deps.runtime.create({ ...request, labels: this.#marked(request.labels) }, signal),
      remove: async (id, signal) => {
        if (this.#keeper) await this.#offer(this.#keeper, id, signal);
        return deps.runtime.remove(id, signal);
      },
    };
    this.runtime = new Proxy(deps.runtime, {
      get: (target, name) => Reflect.get(Object.hasOwn(hooked, name) ? hooked : target, name),
    });
  }

  keepWith(keeper: LogKeeper): void {
    this.#keeper = keeper;
  }

  async list(
    namespace: string,
    isWanted: (run: ContainerRun) => boolean,
    signal: AbortSignal,
  ): Promise<LoggedRun[]> {
    const { runtime, clock, nodeName } = this.#deps;
    const all = await withTimeout('list', { clock, signal }, (inner) =>
      runtime.list(`${LABEL.podNamespace}=${namespace}`, inner),
    );
    const runs: LoggedRun[] = [];
    for (const container of all) {
      const run = container.labels[LABEL.node] === nodeName ? this.#runOf(container) : undefined;
      const logged = run && isWanted(run) ? await this.#inspect(run.id, signal) : undefined;
      if (logged) runs.push(logged);
    }
    return runs;
  }

  readonly giveUpWhile: GiveUpWhile = async (path, isShort) =>
    this.#keeper?.giveUpWhile(path, isShort).catch((error: unknown) => {
      this.#deps.log.warn({ error: messageOf(error) }, 'cannot give up kept logs');
    });

  /** Deletes kept logs until `bytesWanted` are freed on the image disk. Returns the bytes freed. */
  async free(bytesWanted: number, signal: AbortSignal): Promise<number> {
    if (this.#keeper === undefined) return 0;
    const { runtime, clock } = this.#deps;
    const { rootDir } = await withTimeout('inspect', { clock, signal }, (one) => runtime.info(one));
    const freeBytes = () => statfs(rootDir).then(({ bavail, bsize }) => bavail * bsize);
    const before = await freeBytes();
    await this.giveUpWhile(rootDir, async () => (await freeBytes()) - before < bytesWanted);
    return Math.max(0, (await freeBytes()) - before);
  }

  #marked(labels: ContainerSummary['labels']): ContainerSummary['labels'] {
    const owner = ownedBy(labels);
    if (owner?.container === undefined) return labels;
    const { podNamespace: namespace, podName: pod, podUid } = owner;
    const uid = this.#keeper?.namespaceUidOf({ namespace, pod, podUid });
    return uid === undefined ? labels : { ...labels, [LABEL.namespaceUid]: uid };
  }

  /**
   * Offers a container's log to the keeper. Rejects if the inspection times out: the removal would
   * time out too, and the next attempt can still save the log. Other failures are only logged,
   * because a runtime may remove a damaged container that it cannot inspect.
   */
  async #offer(keeper: LogKeeper, id: string, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#deps;
    const warn = (error: unknown, pod?: string): undefined => {
      signal.throwIfAborted();
      log.warn({ id, pod, error: messageOf(error) }, 'the log of a removed container may be lost');
    };
    const run = await this.#inspect(id, signal).catch((error: unknown) =>
      hasCode(error, 'deadline-exceeded') ? Promise.reject(error) : warn(error),
    );
    if (run === undefined) return;
    const waiting = { deadlineMs: KEEP_DEADLINE_MS, what: 'keeping the log', clock, signal };
    await withDeadline(() => keeper.keep(run), waiting).catch((error: unknown) =>
      warn(error, `${run.namespace}/${run.pod}`),
    );
  }

  /** Undefined for a sandbox, and for a container that is gone or has never started. */
  async #inspect(id: string, signal: AbortSignal): Promise<LoggedRun | undefined> {
    const { runtime, clock } = this.#deps;
    const info = await withTimeout('inspect', { clock, signal }, (one) => runtime.inspect(id, one));
    const run = info && this.#runOf(info);
    if (!info?.kept?.logPath || run === undefined) return undefined;
    const { logPath } = info.kept;
    if (info.state === 'running') return { ...run, logPath };
    const file = await stat(logPath).catch(() => undefined);
    const ended = {
      atMs: Math.max(info.finishedAtMs, info.createdAtMs),
      exitCode: info.exitCode,
      ...(file && { loggedAtMs: Math.ceil(file.mtimeMs) }),
      ...(info.mayLackLastLines && { mayLackLastLines: true }),
    };
    return { ...run, logPath, ended };
  }

  #runOf({ id, labels, createdAtMs }: ContainerSummary): ContainerRun | undefined {
    const owner = ownedBy(labels);
    if (owner?.container === undefined) return undefined;
    const { podNamespace: namespace, podName: pod, podUid, container, restartCount } = owner;
    const known = this.#deps.podOf(podUid)?.metadata;
    // The placeholder Pod that the supervisor makes for orphaned containers has neither field.
    const metadata = known?.creationTimestamp || known?.annotations ? known : undefined;
    const place = { namespace, namespaceUid: labels[LABEL.namespaceUid], pod, podUid, container };
    return { id, ...place, restartCount, createdAtMs, metadata };
  }
}
