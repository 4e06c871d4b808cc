/** A hub and its sites in one process: TestClusters with chosen parts, on virtual time. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import type {
  FleetPart,
  HubContext,
  SiteContext,
} from '../../../../src/features/fleet/cluster/common/context.ts';
import { sitesOf } from '../../../../src/features/fleet/cluster/common/site-objects.ts';
import { roleController } from '../../../../src/features/fleet/cluster/fleet-controllers.ts';
import { becomeHub } from '../../../../src/features/fleet/cluster/sites/hub/hub-identity.ts';
import { runHub } from '../../../../src/features/fleet/cluster/sites/hub/run-hub.ts';
import {
  issueToken,
  type TokenTerms,
} from '../../../../src/features/fleet/cluster/sites/hub/tokens.ts';
import { runSite } from '../../../../src/features/fleet/cluster/sites/site/run-site.ts';
import {
  JOIN_SECRET,
  type SitePorts,
} from '../../../../src/features/fleet/cluster/sites/site/site-identity.ts';
import { encodeFleetToken } from '../../../../src/features/fleet/cluster/sites/wire/fleet-token.ts';
import { HUBS, type Hub, type HubSpec } from '../../../../src/features/fleet/kinds/hub.ts';
import { CONNECTED, HUB_NAME } from '../../../../src/features/fleet/kinds/names.ts';
import { SITES, type Site } from '../../../../src/features/fleet/kinds/site.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { isConditionTrue } from '../../../../src/resources/common/conditions.ts';
import type { CustomResourceDefinition } from '../../../../src/resources/generated/kinds.ts';
import { TestCluster, type TestClusterOptions } from '../../../agents/cluster/support.ts';
import { MemoryFleetNetwork } from './memory-transport.ts';

export type TestFleetOptions = {
  /** Called for each leadership. Default: no parts. */
  readonly hubParts?: (cluster: TestCluster) => readonly FleetPart<HubContext>[];
  readonly siteParts?: (cluster: TestCluster, name: string) => readonly FleetPart<SiteContext>[];
  /** What every cluster has besides the fleet's two controllers and kinds. Default: nothing. */
  readonly controllers?: readonly string[];
  readonly definitions?: readonly CustomResourceDefinition[];
  readonly cluster?: TestClusterOptions;
};

type JoinOptions = { readonly labels?: Record<string, string>; readonly spec?: Partial<HubSpec> };
type Member = {
  readonly cluster: TestCluster;
  readonly ports: SitePorts;
  leadership: AbortController;
};

const ACCOUNT = { namespace: 'skein-fleet', name: 'hub' };
const ADDRESSES = ['hub:7945'];

export class TestFleet {
  readonly network = new MemoryFleetNetwork();
  /** The clusters that are still at the feature level of the last release. */
  readonly upgrading = new Set<string>();
  readonly #options: TestFleetOptions;
  readonly #members = new Map<string, Member>();

  private constructor(options: TestFleetOptions) {
    this.#options = options;
  }

  static async start(options: TestFleetOptions = {}): Promise<TestFleet> {
    const fleet = new TestFleet(options);
    const { client } = await fleet.add('hub');
    await becomeHub(client, fleet.ports('hub').transport);
    await fleet.pass(20);
    return fleet;
  }

  get hub(): TestCluster {
    return this.cluster('hub');
  }

  cluster(name: string): TestCluster {
    return this.#member(name).cluster;
  }

  ports(name: string): SitePorts {
    return this.#member(name).ports;
  }

  site<Reports = unknown>(
    name: string,
  ): (Site & { readonly status?: Partial<Reports> }) | undefined {
    return sitesOf(this.hub.client).get({ name }) as Site & { readonly status?: Partial<Reports> };
  }

  /** Starts a cluster that is no site yet, in place of any other of that name. */
  async add(name: string, clusterId = name): Promise<TestCluster> {
    await this.remove(name);
    const { cluster: options, definitions = [] } = this.#options;
    const namespaces = [
      ...new Set(['kube-system', ACCOUNT.namespace, ...(options?.namespaces ?? ['default'])]),
    ];
    const cluster = await TestCluster.start({
      seed: this.#members.size + 1,
      ...options,
      namespaces,
    });
    const [first] = this.#members.values();
    cluster.clock.advance(first?.cluster.clock.monotonicMs() ?? 0);
    const ports = {
      clusterId,
      canRotate: () => !this.upgrading.has(name),
      transport: this.network.transport(name, cluster.clock),
    };
    this.#members.set(name, { cluster, ports, leadership: new AbortController() });
    await cluster.apply(structuredClone([SITES.definition(), HUBS.definition(), ...definitions]));
    await cluster.client.create('ServiceAccount', { metadata: { ...ACCOUNT } });
    await this.changeLeader(name);
    await this.until('the kinds are served', () =>
      cluster.list('CustomResourceDefinition').every((one) => isConditionTrue(one, 'Established')),
    );
    return cluster;
  }

  async remove(name: string): Promise<void> {
    const member = this.#members.get(name);
    this.#members.delete(name);
    member?.leadership.abort();
    await member?.cluster.stop();
  }

  /** Default: for one use within a day. */
  async token(terms: Partial<TokenTerms> = {}): Promise<string> {
    const { client, clock } = this.hub;
    const { transport } = this.ports('hub');
    const hubKey = transport.peerIdOf(
      Buffer.from((await becomeHub(client, transport)).key, 'base64'),
    );
    const issued = await issueToken(client, {
      expiresMs: clock.nowMs() + 86_400_000,
      usesMax: 1,
      ...terms,
    });
    return encodeFleetToken({ ...issued, hubKey, addresses: ADDRESSES });
  }

  /** Creates the Secret and the Hub by which the cluster joins. */
  async declare(
    name: string,
    token: string,
    { labels = {}, spec }: JoinOptions = {},
  ): Promise<void> {
    const { client } = this.cluster(name);
    await client.create('Secret', { metadata: { ...JOIN_SECRET }, stringData: { token } });
    const hub: Hub = {
      apiVersion: 'skein.io/v1',
      kind: 'Hub',
      metadata: { name: HUB_NAME },
      spec: { addresses: ADDRESSES, site: name, labels, serviceAccount: ACCOUNT, ...spec },
    };
    await client.create(HUBS.name, structuredClone(hub) as never);
  }

  /** Starts a cluster, and resolves when it is a connected site. */
  async join(name: string, options: JoinOptions = {}): Promise<TestCluster> {
    const cluster = await this.add(name);
    await this.declare(name, await this.token(), options);
    await this.until(`${name} is connected`, () =>
      [this.site(name), cluster.list(HUBS.name)[0] as Hub].every(
        (one) => one && isConditionTrue(one, CONNECTED),
      ),
    );
    return cluster;
  }

  cut(name: string): void {
    this.network.cut(name);
  }

  /** The site returns with its next dial: within a minute, and sooner after a short cut. */
  heal(name: string): void {
    this.network.heal(name);
  }

  /** Starts a new term. With `keepsOld`, the fleet's old controllers do not learn of it. */
  async changeLeader(name: string, { keepsOld = false } = {}): Promise<void> {
    const member = this.#member(name);
    const { cluster, ports } = member;
    const { hubParts, siteParts, controllers = [] } = this.#options;
    if (!keepsOld) {
      member.leadership.abort();
      member.leadership = new AbortController();
    }
    await cluster.lead(...new Set(['custom-resources', ...controllers]));
    const { clientOfAgents: client, clock, random, term } = cluster;
    const deps = { client, clock, random, logger: this.#options.cluster?.logger ?? silentLogger };
    for (const controller of [
      roleController(deps, 'hub', (context) => runHub(context, ports, hubParts?.(cluster) ?? [])),
      roleController(deps, 'site', (context) =>
        runSite(context, ports, siteParts?.(cluster, name) ?? []),
      ),
    ]) {
      const behaviour = controller.behaviour({ term, signal: member.leadership.signal });
      cluster.system.spawn(behaviour, { name: `${controller.name}-${term}` });
    }
  }

  /** Lets virtual time pass in all clusters; long times in larger steps. */
  async pass(ms: number): Promise<void> {
    const stepMs = Math.min(250, Math.max(5, Math.floor(ms / 200)));
    for (let left = ms; left > 0; left -= stepMs) await this.#step(Math.min(stepMs, left));
  }

  /** Lets virtual time pass until `condition` holds; throws after `deadlineMs` of it. */
  async until(what: string, condition: () => unknown, deadlineMs = 120_000): Promise<void> {
    for (let passedMs = 0; !(await condition()); ) {
      if (passedMs >= deadlineMs) throw new Error(`not within ${deadlineMs} ms: ${what}`);
      const stepMs = passedMs < 5000 ? 5 : 50;
      await this.#step(stepMs);
      passedMs += stepMs;
    }
  }

  /** Throws if a controller crashed meanwhile. */
  async stop(): Promise<void> {
    await Promise.all([...this.#members.keys()].map((name) => this.remove(name)));
  }

  async #step(ms: number): Promise<void> {
    for (let turn = 0; turn < 3; turn++) await nextTurn();
    for (const { cluster } of this.#members.values()) cluster.clock.advance(ms);
  }

  #member(name: string): Member {
    const member = this.#members.get(name);
    if (member === undefined) throw new Error(`no cluster is called ${name}`);
    return member;
  }
}
