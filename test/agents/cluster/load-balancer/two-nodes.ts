/** The controller and the announcers of two nodes against the API in memory. */

import type { Test } from 'tap';
import {
  balancerCondition,
  ingressIps,
  portKey,
} from '../../../../agents/common/load-balancers.ts';
import { createAnnouncerAgent } from '../../../../agents/node/announcer/announcer-agent.ts';
import type { VerdictSources } from '../../../../agents/node/announcer/own-verdict.ts';
import type { Announcement } from '../../../../agents/node/announcer/plan.ts';
import type { ApiAddress, Members, MeshLink } from '../../../../agents/node/common/members.ts';
import { RuleHealth } from '../../../../agents/node/common/nftables/rule-health.ts';
import { parseKey } from '../../../../src/client/keys.ts';
import type { Client, KindName } from '../../../../src/client/types.ts';
import type { Split, SplitState } from '../../../../src/contracts/split.ts';
import { NodeEvidence } from '../../../../src/health/node-evidence.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import type { Service } from '../../../../src/resources/generated/kinds.ts';
import { agentDeps } from '../../node/common/agent-deps.ts';
import { node, TestCluster } from '../support.ts';
// Loaded ahead: virtual time does not wait for an import.
import '../../../../agents/cluster/load-balancer/reconcile-services.ts';
import '../../../../agents/node/announcer/announcer.ts';

type Fields = Service['spec'] & { readonly annotations?: Record<string, string> };

export const [A, B] = ['192.0.2.1', '192.0.2.2'];
export const RESERVED = {
  nodes: [
    { name: 'a', addresses: [A], ports: [{ protocol: 'TCP' as const, port: 6443, use: 'API' }] },
  ],
  ranges: [{ cidr: '10.244.0.0/16', of: 'pods' }],
};
/** `name` or `namespace/name`. */
export const key = (name: string) => parseKey(name.includes('/') ? name : `default/${name}`);
export const internal = (...ips: string[]) =>
  ips.map((address) => ({ type: 'InternalIP', address }));

/** Starts nodes a and b, with the addresses A and B. */
export async function start(t: Test, apiAddress?: ApiAddress) {
  const cluster = await TestCluster.start({
    agents: { loadBalancer: { clusterAddresses: () => RESERVED } },
  });
  const { client } = cluster;
  t.teardown(() => cluster.stop());
  const announced: Record<string, string[]> = {};
  const opened: Record<string, string[]> = {};
  /** By node: the address that is tied to the health of its API. */
  const tracked = new Map<string, string>();
  /** By node: thrown once, by its next sync. */
  const failures = new Map<string, Error>();
  /** The addresses that other machines on the link have. */
  const taken = new Set<string>();
  const answeredByOthers = async (ips: readonly string[]) => ips.filter((ip) => taken.has(ip));
  const members = {
    count: () => 2,
    followApiAddress(changed: (address: ApiAddress) => void) {
      if (apiAddress) changed(apiAddress);
      return () => {};
    },
  };
  /** By node: the list of its last sync, which outlasts its process. */
  const lists: Record<string, readonly Announcement[]> = {};
  const splits = new Map<string, SplitState>();
  const followers = new Map<string, Parameters<Split['follow']>[0]>();
  const setSplit = (nodeName: string, state: SplitState) => {
    splits.set(nodeName, state);
    followers.get(nodeName)?.changed();
    return settle();
  };
  const handlers = new Map<string, Parameters<Members['serve']>[1]>();
  /** By node, since its last start. */
  const evidence = new Map<string, NodeEvidence>();
  const verdictsOf = (self: string): VerdictSources => {
    const own = new NodeEvidence({ clock: cluster.clock, log: silentLogger });
    evidence.set(self, own);
    const others = ['a', 'b'].filter((name) => name !== self);
    return {
      evidence: own,
      members: {
        hasLeader: () => true,
        links: () => others.map((node) => ({ node }) as MeshLink),
        serve: (_, handler) => void handlers.set(self, handler),
        request: async (node, _, signal) => handlers.get(node)?.(self, signal) as never,
      },
    };
  };
  const announcers = new Map<string, ReturnType<typeof createAnnouncerAgent>>();
  const kill = (name: string) => void announcers.get(name)?.agent.stop();
  const run = (nodeName: string, enabled = true, own: Client = client) => {
    kill(nodeName);
    const sync = async (list: readonly Announcement[]) => {
      const failure = failures.get(nodeName);
      if (failures.delete(nodeName)) throw failure;
      lists[nodeName] = list;
      announced[nodeName] = list.map(({ address }) => address);
      opened[nodeName] = list.flatMap(({ ports }) => ports.map(portKey)).sort();
      return [];
    };
    const listeningPorts = async () => new Set(nodeName === 'b' ? ['TCP/25'] : []);
    const trackApi = (address: string) => {
      tracked.set(nodeName, address);
      return () => void tracked.delete(nodeName);
    };
    const routers = {
      sync,
      recorded: async () => (lists[nodeName] ?? []).map((one) => ({ ...one, device: 'eth0' })),
      candidacies: () => announced[nodeName] ?? [],
    };
    const split: Split = {
      state: () => splits.get(nodeName) ?? { kind: 'whole' },
      follow(follower) {
        followers.set(nodeName, follower);
        return () => {};
      },
    };
    const deps = agentDeps(t, { client: own, clock: cluster.clock }, nodeName);
    const announcer = createAnnouncerAgent(
      {
        ...deps,
        members: { ...members, split },
        verdicts: verdictsOf(nodeName),
        ruleHealth: new RuleHealth(deps.clock),
      },
      { enabled, api: { address: '::', port: 6443 }, nodeAddresses: [], defaultPool: [] },
      {
        daemon: { directory: import.meta.dirname },
        open: async () => ({ routers, listeningPorts, trackApi, answeredByOthers }),
      },
    );
    announcers.set(nodeName, announcer);
    void announcer.agent.start();
    return { deps, addresses: announcer.addresses };
  };
  const settle = async (write?: Promise<unknown>) => {
    await write;
    await cluster.pass(200);
  };
  const patch = (kind: KindName, name: string, body: object) =>
    settle(
      client.patch(
        kind,
        key(name),
        { type: 'merge', body },
        'status' in body ? { subresource: 'status' } : {},
      ),
    );
  for (const [name, ip] of Object.entries({ a: A, b: B })) {
    await client.create('Node', node(name));
    await patch('Node', name, { status: { ...node(name).status, addresses: internal(ip) } });
    run(name);
  }
  await cluster.lead('load-balancer');
  const get = (name: string) => client.informer('Service').get(key(name)) as Service;
  const ips = (name: string) => ingressIps(get(name));
  const why = (name: string) => balancerCondition(get(name))?.message;
  const add = async (name: string, port: number, { annotations = {}, ...more }: Fields = {}) => {
    const spec = { type: 'LoadBalancer', ports: [{ port }], ...more };
    await settle(client.create('Service', { metadata: { ...key(name), annotations }, spec }));
    return ips(name);
  };
  const addEndpoint = (name: string, nodeName: string, slice = name) => {
    const metadata = { ...key(slice), labels: { 'kubernetes.io/service-name': name } };
    const endpoints = [{ addresses: ['10.244.0.5'], nodeName }];
    return settle(client.create('EndpointSlice', { metadata, addressType: 'IPv4', endpoints }));
  };
  return {
    cluster,
    client,
    announced,
    priorities: () => lists['a']?.map(({ priority }) => priority),
    opened,
    tracked,
    failures,
    taken,
    lists,
    setSplit,
    evidence,
    run,
    kill,
    settle,
    patch,
    get,
    ips,
    why,
    add,
    addEndpoint,
  };
}
