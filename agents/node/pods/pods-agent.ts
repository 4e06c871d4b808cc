/** The pod agent, Skein's kubelet, as the rest of the node sees it across its restarts. */

import type { ContainerStreams } from '../../../src/contracts/container-streams.ts';
import type { NodeDetails } from '../../../src/contracts/node-details.ts';
import type { SpareImage, SpareState } from '../../../src/contracts/spare-images.ts';
import type { ContainerLogs } from '../common/container-logs.ts';
import { type NodeAgent, nodeAgent } from '../common/node-agent.ts';
import { tcpDialer } from './common/dialer.ts';
import { LogKeeping } from './containers/log-keeping.ts';
import { Kubelet, RUNTIME_UNTRIED } from './kubelet.ts';
import { KubeletMetrics } from './metrics.ts';
import type { PodsAgentDeps, PodsAgentOptions } from './options.ts';
import type { PodMessage, PodObservation } from './state/protocol.ts';
import { createStreams } from './streams/streams.ts';
import type { Supervisor } from './supervisor/supervisor.ts';

export interface PodsAgent extends NodeAgent {
  /**
   * Stops all pods for a shutdown of the machine, within `limitMs`; afterwards none starts. Rejects
   * only on abort.
   */
  shutDown(limitMs: number, signal: AbortSignal): Promise<void>;
  /** Lets pods that have not ended run again. Call it only after `shutDown` has settled. */
  cancelShutdown(): void;
  /** True from `shutDown` until `cancelShutdown`. */
  isShuttingDown(): boolean;
  readonly streams: ContainerStreams;
  readonly logs: ContainerLogs;
  /** Sets the kubelet API port that the Node reports. Call it before `start`. Default 0, none. */
  advertisePort(port: number): void;
  /** These images became available: pods that need them skip their pull backoff. */
  imagesArrived(images: readonly string[]): void;
  /** See `SpareKeeper.keep`. A node that copies no images refuses all. */
  keepImages(images: readonly SpareImage[], signal: AbortSignal): Promise<SpareState[]>;
  /**
   * Sets the full list of sandboxes that an injected fault has frozen. Their pods are "held down":
   * they are not Ready, and are not probed.
   */
  readonly holdDown: (sandboxIds: ReadonlySet<string>) => void;
  /** Measures the node and its pods, with CSI volumes as their drivers last reported them. */
  readonly details: () => Promise<NodeDetails>;
  /**
   * Asks each pod's actor for its state, by pod uid. Omits actors that do not answer. Never
   * rejects.
   */
  readonly observe: () => Promise<ReadonlyMap<string, PodObservation>>;
  /** The runtime's current error; undefined while it is healthy. */
  runtimeProblem(): string | undefined;
  /** Calls `listener` soon after `runtimeProblem` or `isShuttingDown` may have changed. */
  onReadiness(listener: () => void): void;
}

const AGENT = { name: 'kubelet', manager: 'skein-pods', component: 'kubelet' };
const OBSERVE_DEADLINE_MS = 1_000;
const DESCRIBE_DEADLINE_MS = 5_000;

/** Creates the agent. Nothing happens before `start`. */
export function createPodsAgent(deps: PodsAgentDeps, options: PodsAgentOptions): PodsAgent {
  // A client's user decides on which component's page its metrics are served.
  const { instruments } = deps.client.as(`system:node:${options.nodeName}`, []);
  const metrics = new KubeletMetrics(instruments, deps.clock);
  const log = deps.log.child({ agent: 'pods' });
  const logs: LogKeeping = new LogKeeping({
    runtime: metrics.runtime(deps.runtime),
    clock: deps.clock,
    log,
    nodeName: options.nodeName,
    podOf: (uid) => agent.current?.supervisor?.pod(uid),
  });
  const { runtime } = logs;
  let isShuttingDown = false;
  let kubeletPort = 0;
  let heldDown: ReadonlySet<string> = new Set();
  const isHeldDown = (sandboxId: string) => heldDown.has(sandboxId);
  const listeners: (() => void)[] = [];
  // Listeners are called asynchronously, because `agent.current` changes only after a kubelet's
  // start has returned or its abort has been signalled.
  const tell = () => {
    for (const listener of listeners) deps.clock.soon(listener);
  };
  const agent = nodeAgent({ ...deps, nodeName: options.nodeName }, AGENT, async (context) => {
    const own = { runtime, metrics, log, details, isShuttingDown: () => isShuttingDown };
    const kubelet = new Kubelet(
      context,
      { ...deps, ...own, logs, isHeldDown, onProblem: tell },
      { ...options, kubeletPort },
    );
    await kubelet.start();
    context.signal.addEventListener('abort', tell);
    tell();
    return kubelet;
  });
  async function details(): Promise<NodeDetails> {
    const measured = await deps.details();
    const csi = agent.current?.volumes?.csi?.loaded?.usage() ?? [];
    return { ...measured, persistentVolumes: [...measured.persistentVolumes, ...csi] };
  }
  const actorOf = (uid: string) => agent.current?.supervisor?.child(uid);
  const tellPods = (message: PodMessage): void => {
    for (const { metadata } of agent.current?.supervisor?.pods() ?? []) {
      actorOf(metadata.uid ?? '')?.tell(message);
    }
  };
  return {
    name: agent.name,
    start: () => agent.start(),
    stop: () => agent.stop(),
    shutDown(limitMs, signal) {
      isShuttingDown = true;
      tell();
      const endMs = deps.clock.monotonicMs() + limitMs;
      const leftMs = () => Math.max(0, endMs - deps.clock.monotonicMs());
      return agent.ask((kubelet) => kubelet.stopPods(leftMs(), signal), signal);
    },
    cancelShutdown() {
      isShuttingDown = false;
      tell();
      agent.current?.shutdown?.cancel();
    },
    isShuttingDown: () => isShuttingDown,
    streams: createStreams({
      runtime,
      dialer: deps.dialer ?? tcpDialer,
      clock: deps.clock,
      isStarting: () => agent.current?.supervisor?.pods() === undefined,
      pod: (uid) => agent.current?.supervisor?.pod(uid),
      describe: (uid) =>
        actorOf(uid)?.ask((replyTo) => ({ kind: 'describe', replyTo }), {
          deadlineMs: DESCRIBE_DEADLINE_MS,
        }),
    }),
    logs,
    advertisePort(port) {
      kubeletPort = port;
    },
    imagesArrived(images) {
      agent.current?.images?.arrived(images);
      tellPods({ kind: 'objects-changed', images });
    },
    keepImages: (images, signal) =>
      agent.ask(
        async ({ spares }) => spares?.keep(images, signal) ?? images.map(() => 'refused' as const),
        signal,
      ),
    holdDown(sandboxIds) {
      if (sandboxIds.symmetricDifference(heldDown).size === 0) return;
      heldDown = sandboxIds;
      tellPods({ kind: 'sync' });
    },
    details,
    observe: () => observePods(agent.current?.supervisor),
    onReadiness: (listener) => void listeners.push(listener),
    runtimeProblem: () => (agent.current ? agent.current.problem : RUNTIME_UNTRIED),
  };
}

async function observePods(supervisor: Supervisor | undefined) {
  const observed = new Map<string, PodObservation>();
  const asked = (supervisor?.pods() ?? []).map(async ({ metadata: { uid = '' } }) => {
    const answer = await supervisor
      ?.child(uid)
      ?.ask<PodObservation>((replyTo) => ({ kind: 'observe', replyTo }), {
        deadlineMs: OBSERVE_DEADLINE_MS,
      });
    if (answer?.kind === 'answered') observed.set(uid, answer.value);
  });
  await Promise.all(asked);
  return observed;
}
