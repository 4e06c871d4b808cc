/** The ingress agent. The code that feeds the proxy is loaded with the first Ingress or Gateway. */

import { existsSync } from 'node:fs';
import type { Registry } from '../../../src/lib/metrics.ts';
import type { ProxyReport } from '../../common/routing/ingress-services.ts';
import { untilProxyNeeded } from '../../common/routing/needed.ts';
import { Daemon } from '../common/daemon.ts';
import type { Members } from '../common/members.ts';
import {
  type CallableAgent,
  type NodeAgentContext,
  type NodeAgentDeps,
  nodeAgent,
} from '../common/node-agent.ts';
import type { ProxyPorts, ProxySyncer } from './proxy-syncer.ts';
import { IDLE, startReporter } from './report.ts';

export type IngressAgentDeps = NodeAgentDeps & {
  readonly members: Pick<Members, 'followOutOfReach'>;
  readonly metrics: Pick<Registry, 'include'>;
  /** Resolves when this node may serve; rejects with aborted. Default: at once. */
  readonly untilMayServe?: (signal: AbortSignal) => Promise<void>;
};

export type IngressOptions = {
  /** False: the proxy is stopped, and the Node's annotation removed. */
  readonly enabled: boolean;
  /** The file of the access log; undefined for none. */
  readonly accessLog: string | undefined;
  /** The ranges of pods and of Services. */
  readonly clusterRanges: readonly string[];
  readonly enforcesPolicies: boolean;
};

/** The agent's ports to its machine. */
export type IngressMachine = {
  readonly daemon: Pick<Daemon, 'directory' | 'stop'>;
  open(agent: NodeAgentContext): Promise<ProxyPorts>;
};

export type Ingress = {
  /** Why the proxy is missing or outdated. */
  problem(): string | undefined;
  /** The newest report, whether or not the Node has it; undefined before the first. */
  report(): ProxyReport | undefined;
  /** The proxy's metrics, as Prometheus text. */
  metrics(): Promise<string>;
};

/** Creates the agent. `machine` defaults to the real one, with HAProxy. */
export function createIngressAgent(
  deps: IngressAgentDeps,
  options: IngressOptions,
  machine: IngressMachine = realMachine(options),
): CallableAgent<Ingress> {
  const agent = nodeAgent(deps, { name: 'ingress' }, (context): Ingress => {
    let syncer: ProxySyncer | undefined;
    let newest: ProxyReport | undefined;
    const write = startReporter(context);
    const report = (now: ProxyReport | undefined): void => {
      newest = now ?? IDLE;
      write(now);
    };
    const serve = async (): Promise<void> => {
      if (!options.enabled) {
        report(undefined);
        return machine.daemon.stop();
      }
      await deps.untilMayServe?.(context.signal);
      if (!existsSync(machine.daemon.directory)) {
        report(IDLE);
        await untilProxyNeeded(context.client, context.signal);
      }
      if (context.signal.aborted) return;
      const { ProxySyncer } = await import('./proxy-syncer.ts');
      const ports = await machine.open(context);
      syncer = new ProxySyncer({ ...context, ...ports, members: deps.members, report }, options);
      await syncer.start();
    };
    context.background(serve());
    return {
      problem: () => syncer?.problem,
      report: () => newest,
      metrics: async () => syncer?.metrics() ?? '',
    };
  });
  deps.metrics.include(async () => agent.current?.metrics() ?? '');
  return agent;
}

function realMachine({ accessLog, clusterRanges }: IngressOptions): IngressMachine {
  const daemon = new Daemon('haproxy');
  return {
    daemon,
    async open({ clock, log }) {
      const { Haproxy } = await import('./haproxy/haproxy.ts');
      const { lookUpOnNode, ownAddresses } = await import('./host-network.ts');
      return {
        proxy: new Haproxy({ daemon, clock, log }, { accessLog }),
        host: { lookUp: lookUpOnNode, addresses: ownAddresses, clusterRanges },
      };
    },
  };
}
