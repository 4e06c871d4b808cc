/** Logs, exec, attach and port-forward for containers of this node. */

import type { AskResult } from '../../../../src/actors/types.ts';
import type {
  ContainerStreams,
  ContainerTarget,
} from '../../../../src/contracts/container-streams.ts';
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
  /** A pod of this node. */
  readonly pod: (podUid: string) => Pod | undefined;
  /** Asks the pod's actor; undefined if it has none. */
  readonly describe: (podUid: string) => Promise<AskResult<PodDescription>> | undefined;
};

/** The streams port over the runtime. */
export function createStreams(deps: StreamsDeps): ContainerStreams {
  const { runtime } = deps;
  return {
    async logs(target, options, signal) {
      const { previous = false, ...rest } = options;
      const id = loggedRun(target, await containerOf(deps, target), previous);
      return runtime.logs(id, rest, signal);
    },
    async exec(target, options, signal) {
      return runtime.exec(runningId(target, await containerOf(deps, target)), options, signal);
    },
    async attach(target, options, signal) {
      return runtime.attach(runningId(target, await containerOf(deps, target)), options, signal);
    },
    async portForward(target, port, signal) {
      return forwardPort(deps, await podOf(deps, target), { target, port }, signal);
    },
  };
}

type PodTarget = Omit<ContainerTarget, 'container'>;

async function podOf(deps: StreamsDeps, target: PodTarget): Promise<PodDescription> {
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
): Promise<ContainerDescription> {
  const { containers } = await podOf(deps, target);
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
