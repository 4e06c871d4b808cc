/** The node's proxy for Ingresses and Gateways. Its code is loaded with the first of them. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ProxyReport } from '../../../agents/common/routing/entrances.ts';
import { untilProxyNeeded } from '../../../agents/common/routing/needed.ts';
import { Daemon } from '../../../agents/node/common/daemon.ts';
import type { IngressAgent } from '../../../agents/node/ingress/ingress-agent.ts';
import { IDLE, writeReport } from '../../../agents/node/ingress/report.ts';
import { createEventRecorder } from '../../client/events.ts';
import { runReconciler } from '../../client/reconciler.ts';
import type { Client } from '../../client/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { ProcessRegistry } from '../../lib/metrics.ts';
import type { Random } from '../../lib/random.ts';
import { followOutOfReach } from '../../membership/out-of-reach.ts';
import type { Mesh } from '../../mesh/types.ts';
import { type CidrSettings, cidrsOf } from '../../settings/cluster-cidrs.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { StoreReader } from '../../store/types.ts';
import type { StopList } from '../stop-list.ts';

export type NodeIngressComponents = {
  readonly client: Client;
  readonly store: StoreReader;
  readonly cluster: CidrSettings;
  readonly mesh: Pick<Mesh, 'peers' | 'onPeer'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: ProcessRegistry;
  readonly stops: StopList;
};

const NAME = 'skein-ingress';
const daemon = new Daemon('haproxy');

/** Starts in the background. Returns the function that says why the proxy is missing or outdated. */
export function startNodeIngress(
  components: NodeIngressComponents,
  config: NodeConfig,
): () => string | undefined {
  const ingress = new NodeIngress(components, config);
  components.stops.add('ingress', () => ingress.stop());
  return () => ingress.problem;
}

class NodeIngress {
  readonly #components: NodeIngressComponents;
  readonly #config: NodeConfig;
  readonly #stop = new AbortController();
  readonly #running: Promise<unknown>;
  /** `unknown`: the annotation of the previous process stands, since its proxy may still serve. */
  #report: ProxyReport | undefined | 'unknown' = 'unknown';
  #agent: IngressAgent | undefined;

  constructor(components: NodeIngressComponents, config: NodeConfig) {
    const { nodeName } = config;
    const log = components.log.child({ agent: 'ingress' });
    const client = components.client
      .as(`system:node:${nodeName}`, ['system:nodes', 'system:authenticated'])
      .named(NAME);
    this.#components = { ...components, client, log };
    this.#config = config;
    const { signal } = this.#stop;
    // Apart from the agent, which has to go on while writes wait for a quorum.
    const reporter = runReconciler({
      ...this.#components,
      logger: log,
      name: 'ingress-report',
      signal,
      watches: [{ kind: 'Node', filter: ({ key }) => key.name === nodeName, keys: () => [NAME] }],
      reconcile: async () => {
        if (this.#report !== 'unknown') await writeReport(client, nodeName, this.#report);
        return { kind: 'done' };
      },
    });
    const serving = this.#serve((report) => {
      this.#report = report;
      reporter.add(NAME);
    });
    this.#running = Promise.all([reporter.stopped, serving]).catch((error: unknown) => {
      if (!signal.aborted) log.error({ error: messageOf(error) }, 'the ingress agent has ended');
    });
  }

  get problem(): string | undefined {
    return this.#agent?.problem;
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  async #serve(report: (report: ProxyReport | undefined) => void): Promise<void> {
    const { signal } = this.#stop;
    if (this.#config.ingress === 'off') {
      report(undefined);
      return daemon.stop();
    }
    if (!existsSync(daemon.directory)) {
      report(IDLE);
      await untilProxyNeeded(this.#components.client, signal);
    }
    if (!signal.aborted) await this.#runAgent(report);
  }

  async #runAgent(report: (report: ProxyReport) => void): Promise<void> {
    const { client, clock, random, log, metrics } = this.#components;
    const { nodeName, dataDir, ingressAccessLog } = this.#config;
    const { Haproxy } = await import('../../../agents/node/ingress/haproxy/haproxy.ts');
    const { IngressAgent } = await import('../../../agents/node/ingress/ingress-agent.ts');
    const { resetConnections } = await import('../../../agents/node/ingress/dead-hosts.ts');
    const { lookUpOnNode, ownAddresses } = await import(
      '../../../agents/node/ingress/host-network.ts'
    );
    const { clusterCidrs, serviceCidrs } = cidrsOf(this.#components.cluster);
    const clusterRanges = [...clusterCidrs, ...serviceCidrs];
    const accessLog =
      ingressAccessLog === 'off'
        ? undefined
        : ingressAccessLog || join(dataDir, 'ingress-access.log');
    const proxy = new Haproxy({ daemon, clock, log }, { accessLog });
    metrics.include(() => proxy.metrics());
    const events = createEventRecorder({
      client,
      clock,
      logger: log,
      component: NAME,
      host: nodeName,
    });
    this.#agent = new IngressAgent(
      {
        client,
        proxy,
        events,
        clock,
        random,
        logger: log,
        host: { lookUp: lookUpOnNode, addresses: ownAddresses, clusterRanges },
        enforcesPolicies: this.#config.networkPolicy,
        report,
        resetConnections,
        followReach: (listener) => followOutOfReach(this.#components, nodeName, listener),
      },
      nodeName,
    );
    await this.#agent.run(this.#stop.signal).finally(() => events.stop());
  }
}
