/** Stops all pods of the node before its machine goes down: the kubelet's shutdown manager. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ActorRef, AskResult } from '../../../../src/actors/types.ts';
import { sleep, withDeadline } from '../../../../src/lib/async.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { writePrivateFile } from '../../../../src/lib/private-file.ts';
import type { Pod } from '../../../common/kinds.ts';
import { nodeSubject } from '../common/events.ts';
import { graceSecondsOf, podLabel, uidOf } from '../common/pod-spec.ts';
import type { PodServices } from '../deps.ts';
import { shutdownEviction } from '../state/pod.ts';
import type { PodMessage } from '../state/protocol.ts';
import {
  type Allowance,
  allowanceOf,
  fateOf,
  groupByPriority,
  showsShutdown,
  takesPods,
} from './plan.ts';

export type PodShutdownComponents = Pick<
  PodServices,
  'client' | 'clock' | 'log' | 'events' | 'settings' | 'checkpoints' | 'volumes'
> & {
  /** The pods that have an actor; undefined while the agent starts. */
  readonly pods: () => readonly Pod[] | undefined;
  readonly actorOf: (uid: string) => ActorRef<PodMessage> | undefined;
  /** True from before `stopPods` until `cancel`, also across restarts of the agent. */
  readonly isShuttingDown: () => boolean;
};

const ENDED_FILE = 'ended-by-shutdown.json';
/** The longest single wait for the API. It is also capped at an eighth of the shutdown's limit. */
const API_WAIT_MS_MAX = 5_000;
/** From the write of a pod's status until the proxies of all nodes have dropped its endpoints. */
const ENDPOINTS_MS = 1_000;
const POLL_MS = 50;

/** Calls of `stopPods` and `cancel` must not overlap. */
export class PodShutdown {
  readonly #components: PodShutdownComponents;
  #ended = new Set<string>();

  constructor(components: PodShutdownComponents) {
    this.#components = components;
  }

  /** Reads which pods earlier shutdowns have ended. Never rejects. */
  async load(): Promise<void> {
    const text = await readFile(this.#endedPath(), 'utf8').catch(() => '[]');
    try {
      this.#ended = new Set(JSON.parse(text));
    } catch (error) {
      this.#components.log.warn({ error: messageOf(error) }, `failed to read ${ENDED_FILE}`);
    }
  }

  /** True during a shutdown, when no new pod may start. */
  isUnderway(): boolean {
    return this.#components.isShuttingDown();
  }

  /** True for a pod that a shutdown has ended, whether or not the API knows. */
  hasEnded(uid: string): boolean {
    return this.#ended.has(uid);
  }

  /** Resolves when all pods have stopped, or after `limitMs`. Rejects only on abort. */
  async stopPods(limitMs: number, signal: AbortSignal): Promise<void> {
    const { clock, pods } = this.#components;
    const endMs = clock.monotonicMs() + limitMs;
    const leftMs = () => endMs - clock.monotonicMs();
    const apiWaitMs = Math.min(API_WAIT_MS_MAX, limitMs / 8);
    this.#announce(true);
    const hasQuorum = await this.#leaveEndpoints(apiWaitMs, signal);
    const groups = groupByPriority(pods() ?? []);
    for (const [index, group] of groups.entries()) {
      const allowance = allowanceOf(group, groups.slice(index + 1), leftMs());
      await this.#stopGroup(group, { ...allowance, hasQuorum }, signal);
    }
    if (hasQuorum) await this.#reportStatuses(Math.min(apiWaitMs, leftMs()), signal);
  }

  /** The machine stays up: pods that have not ended run again. */
  cancel(): void {
    this.#announce(false);
  }

  #announce(isUnderway: boolean): void {
    const { pods, actorOf, events, settings } = this.#components;
    const kind = isUnderway ? 'shutdown-announced' : 'shutdown-cancelled';
    for (const pod of pods() ?? []) actorOf(uidOf(pod))?.tell({ kind });
    const message = isUnderway ? 'The machine is shutting down' : 'The shutdown was cancelled';
    events.record(nodeSubject(settings.nodeName), { type: 'Normal', reason: 'Shutdown', message });
  }

  /**
   * Takes the node's pods out of Service endpoints. Returns true if the API shows the Node's
   * shutdown condition and the pods' unready statuses in time.
   */
  async #leaveEndpoints(waitMs: number, signal: AbortSignal): Promise<boolean> {
    const { client, clock, settings, pods } = this.#components;
    const node = () => client.informer('Node').get({ name: settings.nodeName });
    const endMs = clock.monotonicMs() + waitMs;
    while (!showsShutdown(node()) || pods() === undefined) {
      if (clock.monotonicMs() >= endMs) return false;
      await sleep(POLL_MS, clock, signal);
    }
    if (!(await this.#reportStatuses(waitMs, signal))) return false;
    // During this wait, other nodes that shut down along with this one become NotReady too, so they
    // do not count as places for replacement pods.
    if (pods()?.length) await sleep(ENDPOINTS_MS, clock, signal);
    return true;
  }

  /** True if the API has the status of every pod within `deadlineMs`. */
  async #reportStatuses(deadlineMs: number, signal: AbortSignal): Promise<boolean> {
    const { pods, actorOf } = this.#components;
    const answers = await Promise.all(
      (pods() ?? []).map((pod) =>
        actorOf(uidOf(pod))?.ask((replyTo) => ({ kind: 'await-status', replyTo }), {
          deadlineMs,
          signal,
        }),
      ),
    );
    return answers.every(isDone);
  }

  async #stopGroup(
    group: readonly Pod[],
    { graceSecondsMax, waitMs, hasQuorum }: Allowance & { readonly hasQuorum: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const { client, clock, log, actorOf, volumes } = this.#components;
    const canMove = hasQuorum && client.informer('Node').list().some(takesPods);
    const ending = new Set(group.filter((pod) => fateOf(pod, { canMove }) === 'ends').map(uidOf));
    const left = new Set(group);
    const stop = async (pod: Pod, inner: AbortSignal): Promise<void> => {
      const uid = uidOf(pod);
      const graceSeconds = Math.min(graceSecondsOf(pod), graceSecondsMax);
      const order = shutdownEviction(graceSeconds);
      const answer = await actorOf(uid)?.ask<'ended'>(
        (replyTo) =>
          ending.has(uid)
            ? { kind: 'evict', order, replyTo }
            : { kind: 'stop-in-place', graceSeconds, replyTo },
        { deadlineMs: waitMs, signal },
      );
      // Wait until the pod's CSI volumes are released: their driver may be stopped with the next
      // group.
      await volumes.csi?.loaded?.whenReleased(uid, inner);
      if (isDone(answer)) left.delete(pod);
    };
    const stopAll = async (inner: AbortSignal): Promise<void> => {
      await this.#recordEnded(ending);
      await Promise.all(group.map((pod) => stop(pod, inner)));
    };
    log.info({ pods: group.length, ending: ending.size, graceSecondsMax }, 'stopping pods');
    await withDeadline(stopAll, { deadlineMs: waitMs, clock, what: 'the stop', signal }).catch(() =>
      signal.throwIfAborted(),
    );
    if (left.size > 0) log.warn({ pods: [...left].map(podLabel) }, 'pods did not stop in time');
  }

  /**
   * Records on disk the pods that this shutdown ends. Never rejects: a full disk must not keep pods
   * from stopping.
   */
  async #recordEnded(uids: ReadonlySet<string>): Promise<void> {
    const { checkpoints, log } = this.#components;
    if (uids.size === 0) return;
    const earlier = (await checkpoints.uids()).filter((uid) => this.#ended.has(uid));
    this.#ended = new Set([...earlier, ...uids]);
    await writePrivateFile(this.#endedPath(), JSON.stringify([...this.#ended])).catch(
      (error: unknown) => log.warn({ error: messageOf(error) }, `failed to write ${ENDED_FILE}`),
    );
  }

  #endedPath(): string {
    return join(this.#components.settings.root, ENDED_FILE);
  }
}

/** A pod whose actor has ended has nothing left to stop or to report. */
function isDone(answer: AskResult<unknown> | undefined): boolean {
  return answer === undefined || answer.kind === 'answered' || answer.reason === 'dead';
}
