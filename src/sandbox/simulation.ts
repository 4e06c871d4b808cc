/** Gives a replica the hollow agent, which only simulates pods, in place of its node agents. */

import { nodeAgent } from '../../agents/node/common/node-agent.ts';
import type { PodsAgent } from '../../agents/node/pods/pods-agent.ts';
import { gitVersion } from '../api/discovery/version.ts';
import { badRequest } from '../api/status.ts';
import { runAgent } from '../lab/hollow/agent.ts';
import type { HollowSpec } from '../lab/hollow/protocol.ts';
import { SkeinError } from '../lib/errors.ts';
import { VERSION } from '../lib/version.ts';
import type { Simulation } from '../node/context.ts';
import { NO_CONTAINERS } from './plan.ts';

const AGENT = { name: 'hollow', manager: 'skein-pods', component: 'kubelet' };

const refuse = () => Promise.reject(new SkeinError('runtime-failed', NO_CONTAINERS));
const ignore = (): void => {};

/** Stubs for the pod agent's other methods, since a sandbox has no containers. */
const WITHOUT_CONTAINERS: Omit<PodsAgent, 'name' | 'start' | 'stop'> = {
  streams: { logs: refuse, exec: refuse, attach: refuse, portForward: refuse },
  details: refuse,
  shutDown: refuse,
  cancelShutdown: ignore,
  isShuttingDown: () => false,
  advertisePort: ignore,
  imagesArrived: ignore,
  keepImages: refuse,
  holdDown: ignore,
  onReadiness: ignore,
  logs: { keepWith: ignore, list: refuse },
  observe: async () => new Map(),
  runtimeProblem: () => undefined,
};

/** The simulation of the Node `node`, which takes any pod. */
export function simulationOf(node: HollowSpec): Simulation {
  const spec = { ...node, version: gitVersion(VERSION), isTainted: false };
  return {
    createAgents(deps) {
      const agent = nodeAgent(deps, AGENT, (context) =>
        context.background(runAgent({ ...context, logger: context.log }, spec)),
      );
      const running = { name: agent.name, start: () => agent.start(), stop: () => agent.stop() };
      const pods = { ...WITHOUT_CONTAINERS, ...running };
      return {
        agents: [pods],
        pods,
        problems: {},
        podPaths: async () => [],
        runningPods: refuse,
        spareBytes: refuse,
        addresses: { withdraw: async () => {}, resume: ignore },
      };
    },
    // Refuse before the connection is upgraded. Otherwise `kubectl port-forward` would wait for its
    // first client before it showed the error.
    streamsFor: () => Promise.reject(badRequest(NO_CONTAINERS)),
    // Simulated pods end with their replica, so a killed replica is a lost machine. A real probe
    // would get an answer from loopback, and the pods would count as still serving.
    probeHost: async () => false,
  };
}
