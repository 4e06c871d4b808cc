/** Logs, exec, attach and port-forward for containers of this node. */

import type { AskResult } from '../../../../src/actors/types.ts';
import type {
  ContainerStreams,
  ContainerTarget,
} from '../../../../src/contracts/container-streams.ts';
import { sleep } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { ContainerRuntime, Dialer } from '../ports.ts';
import type { ContainerDescription, PodDescription } from '../state/protocol.ts';
import { terminalPhase } from '../state/record.ts';
import { describeFinishedPod } from '../status/describe.ts';
import { forwardPort } from './forward-port.ts';

export type StreamsDeps = {
  readonly runtime: ContainerRuntime;
  readonly dialer: Dialer;
  readonly clock: Clock;
  /** True until the pods that were running have their actors. */
  readonly isStarting: () => boolean;
  /** A pod of this node. */
  readonly pod: (podUid: string) => Pod | undefined;
  /** Asks the pod's actor; undefined if it has none. */
  readonly describe: (podUid: string) => Promise<AskResult<PodDescription>> | undefined;
};

const START_WAIT_MS = 15_000;
const START_POLL_MS = 100;

/** The streams port over the runtime. */
export function createStreams(deps: StreamsDeps): ContainerStreams {
  const { runtime } = deps;
  return {
    async logs(target, options, signal) {
      const { previous = false, ...rest } = options;
      const id = loggedRun(target, await containerOf(deps, target, signal), previous);
      return runtime.logs(id, rest, signal);
    },
    async exec(target, options, signal) {
      return runtime.exec(
        runningId(target, await containerOf(deps, target, signal)),
        options,
        signal,
      );
    },
    async attach(target, options, signal) {
      return runtime.attach(
        runningId(target, await containerOf(deps, target, signal)),
        options,
        signal,
      );
    },
    async portForward(target, port, signal) {
      return forwardPort(deps, await podOf(deps, target, signal), { target, port }, signal);
    },
  };
}

type PodTarget = Omit<ContainerTarget, 'container'>;

/**
 * Waits until the agent knows its pods. Containers keep running through a restart of the node's
 * process, so a request during startup must not be told that its pod is gone.
 */
async function whenStarted({ clock, isStarting }: StreamsDeps, signal: AbortSignal): Promise<void> {
  const endMs = clock.monotonicMs() + START_WAIT_MS;
  while (isStarting()) {
    if (clock.monotonicMs() >= endMs) throw failed('the node has not listed its containers yet');
    await sleep(START_POLL_MS, clock, signal);
  }
}

async function podOf(
  deps: StreamsDeps,
  target: PodTarget,
  signal: AbortSignal,
): Promise<PodDescription> {
  await whenStarted(deps, signal);
  const asked = await deps.describe(target.podUid);
  if (asked?.kind === 'answered') return asked.value;
  const pod = deps.pod(target.podUid);
  if (pod && terminalPhase(pod)) return describeFinishedPod(pod);
  if (asked === undefined) throw failed(`pod ${target.pod} is not on this node (any more)`);
  throw failed(`pod ${target.pod} does not answer: ${asked.reason}`);
}

async function containerOf(
  deps: StreamsDeps,
  target: ContainerTarget,
  signal: AbortSignal,
): Promise<ContainerDescription> {
  const { containers } = await podOf(deps, target, signal);
  const container = containers[target.container];
  if (container === undefined) {
    throw failed(`container ${target.container} is not valid for pod ${target.pod}`);
  }
  return container;
}

function loggedRun(
  target: ContainerTarget,
  container: ContainerDescription,
  previous: boolean,
): string {
  const quoted = `container "${target.container}" in pod "${target.pod}"`;
  if (previous) {
    if (container.previousId) return container.previousId;
    throw failed(`previous terminated ${quoted} not found`);
  }
  if (container.id) return container.id;
  if (container.waiting === undefined) throw failed(`${quoted} is not available`);
  throw failed(`${quoted} is waiting to start: ${container.waiting}`);
}

function runningId(target: ContainerTarget, container: ContainerDescription): string {
  if (container.running && container.id) return container.id;
  throw failed(`container not found ("${target.container}")`);
}

function failed(message: string): SkeinError {
  return new SkeinError('runtime-failed', message);
}
