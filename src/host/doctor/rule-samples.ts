/**
 * A sample of each nftables table of the product, made by the agents' own builders from a small
 * cluster that uses every kind of rule. So a new expression in a builder is probed as well. Pure.
 */

import * as announcer from '../../../agents/node/announcer/rules.ts';
import { renderTransaction } from '../../../agents/node/common/nftables/script.ts';
import {
  type Fragment,
  type NftTable,
  tableId,
} from '../../../agents/node/common/nftables/table.ts';
import { Ruleset } from '../../../agents/node/common/nftables/transaction.ts';
import { DNS_TABLE, redirectRules } from '../../../agents/node/dns/redirect.ts';
import { resolverAddresses } from '../../../agents/node/dns/unbound-config.ts';
import { VXLAN_PORT } from '../../../agents/node/network/links.ts';
import * as wireguard from '../../../agents/node/network/wireguard/guard.ts';
import { POLICY_TABLE } from '../../../agents/node/policy/agent.ts';
import { baseFragment as policyBase } from '../../../agents/node/policy/base.ts';
import { PolicyModel } from '../../../agents/node/policy/model.ts';
import { DIRECTIONS, parsePolicy } from '../../../agents/node/policy/policy.ts';
import { QUARANTINE_TABLES, quarantineFragment } from '../../../agents/node/policy/quarantine.ts';
import { OWN_API_TABLE, ownApiFragment } from '../../../agents/node/proxy/api-route.ts';
import { hostPortFragment } from '../../../agents/node/proxy/host-ports.ts';
import { baseFragment, nodesFragment, tableOf } from '../../../agents/node/proxy/ruleset.ts';
import type { ServicePortModel } from '../../../agents/node/proxy/service-model.ts';
import { serviceFragment } from '../../../agents/node/proxy/service-rules.ts';
import { atOnce } from '../../lib/event-loop/time-budget.ts';
import { hostCidr, type IpFamily, nthAddress } from '../../lib/ip.ts';
import type { NodeConfig } from '../../settings/settings.ts';

export type RuleSample = {
  readonly table: NftTable;
  /** What does not work without the table. */
  readonly feature: string;
  /** False if the node does not use the table with its current settings. */
  readonly isNeeded: boolean;
  /** Creates the table, in the syntax of nft(8). */
  readonly script: string;
};

export type SampleOptions = Pick<
  NodeConfig,
  'networkPolicy' | 'podNetworkEncryption' | 'clusterDns' | 'apiAddress' | 'loadBalancerAddresses'
> & { readonly families: readonly IpFamily[] };

/** Address ranges reserved for documentation. No real packet passes through the sample rules. */
const PODS = { IPv4: '192.0.2.0/24', IPv6: '2001:db8:1::/64' } as const;
const SERVICES = { IPv4: '198.51.100.0/24', IPv6: '2001:db8:2::/112' } as const;
const HOSTS = { IPv4: '203.0.113.0/24', IPv6: '2001:db8:3::/64' } as const;
/** The only device of a new network namespace. */
const DEVICE = 'lo';

/**
 * Returns the samples for a cluster with the IP `families`. The Service proxy's table is always
 * sampled for both families.
 */
export function ruleSamples(options: SampleOptions): RuleSample[] {
  const { families, networkPolicy } = options;
  const clusterCidrs = families.map((family) => PODS[family]);
  const ips = clusterCidrs.map((cidr) => nthAddress(cidr, 2));
  const routers = families.map((family) => ({
    address: nthAddress(HOSTS[family], 9),
    ports: [{ protocol: 'TCP', port: 443 }],
    priority: 1,
    device: DEVICE,
    isApi: true as const,
  }));
  const announces = options.apiAddress !== undefined || options.loadBalancerAddresses.length > 0;
  const isolated = [{ ips, link: DEVICE, directions: DIRECTIONS }];
  return [
    ...(['IPv4', 'IPv6'] as const).map((family) => ({
      feature: `Services, host ports and NAT for pods with ${family}`,
      isNeeded: families.includes(family),
      ...sampleOf(tableOf(family), proxyFragments(family)),
    })),
    {
      feature: "the preference of a replica's pods for its own API",
      isNeeded: false,
      ...sampleOf(OWN_API_TABLE, [ownApiSample(families[0] ?? 'IPv4')]),
    },
    {
      feature: 'NetworkPolicy',
      isNeeded: networkPolicy,
      ...sampleOf(POLICY_TABLE, policyFragments(families, ips)),
    },
    ...families.map((family) => ({
      feature: `cutting off isolated ${family} pods when policies fail`,
      isNeeded: networkPolicy,
      ...sampleOf(QUARANTINE_TABLES[family], [quarantineFragment(family, isolated)]),
    })),
    {
      feature: "the cluster's DNS",
      isNeeded: options.clusterDns === 'node',
      ...sampleOf(DNS_TABLE, [redirectRules(resolverAddresses(clusterCidrs), [])]),
    },
    {
      feature: '--pod-network-encryption and nodes behind NAT',
      isNeeded: options.podNetworkEncryption !== 'off',
      ...sampleOf(wireguard.GUARD_TABLE, [encryptionFragment(clusterCidrs)]),
    },
    {
      feature: 'address pools and --api-address',
      isNeeded: announces,
      ...sampleOf(announcer.GUARD_TABLE, [announcer.guardFragment(routers)]),
    },
    {
      feature: 'the withdrawal of pool addresses when keepalived freezes',
      isNeeded: false,
      ...sampleOf(announcer.LEASE_TABLE, [announcer.leaseFragment(routers)]),
    },
  ];
}

function sampleOf(table: NftTable, fragments: readonly (Fragment | undefined)[]) {
  const changes = new Map(fragments.map((fragment, owner) => [String(owner), fragment]));
  const transaction = atOnce(new Ruleset().change(changes));
  const commands = atOnce(renderTransaction(table, transaction));
  return { table, script: `add table ${tableId(table)}\n${commands}\n` };
}

function proxyFragments(family: IpFamily): Fragment[] {
  const podIp = nthAddress(PODS[family], 2);
  const backends = [{ ip: podIp, port: 8080, mayBeLocal: true }];
  const externalIps = [nthAddress(HOSTS[family], 9)];
  const service = (port: number, affinitySeconds?: number): ServicePortModel => ({
    id: `default/sample/tcp/${port}`,
    family,
    protocol: 'tcp',
    clusterIps: [nthAddress(SERVICES[family], 2)],
    externalIps,
    poolIps: externalIps,
    port,
    nodePort: 30_000 + port,
    affinitySeconds,
    backends,
    externalBackends: backends,
    clusterBackends: backends,
    externalLocal: true,
    guard: { ips: externalIps, sources: [HOSTS[family]] },
  });
  const nodes = ['here', 'there'].map((name, index) => ({
    name,
    addresses: [nthAddress(HOSTS[family], index + 1)],
    ports: [{ protocol: 'TCP' as const, port: 6443, use: 'the API' }],
  }));
  return [
    baseFragment([PODS[family]], [SERVICES[family]]),
    nodesFragment(family, { nodes, ranges: [] }, 'here'),
    hostPortFragment(podIp, [{ protocol: 'TCP', hostPort: 81, containerPort: 81 }]),
    atOnce(serviceFragment(service(80))),
    atOnce(serviceFragment(service(443, 60))),
  ];
}

function ownApiSample(family: IpFamily): Fragment {
  const frontend = { ip: nthAddress(SERVICES[family], 1), port: 443 };
  return ownApiFragment(frontend, { ip: nthAddress(HOSTS[family], 1), port: 6443 });
}

function policyFragments(families: readonly IpFamily[], ips: readonly string[]) {
  const model = new PolicyModel({ families, membersMax: ips.length * 10, onExceeded() {} });
  const blocks = families.map((family) => ({
    ipBlock: { cidr: HOSTS[family], except: [hostCidr(nthAddress(HOSTS[family], 9))] },
  }));
  const peers = [{ podSelector: {} }, ...blocks];
  const ports = [
    { protocol: 'TCP', port: 'web' },
    ...['TCP', 'UDP', 'SCTP'].map((protocol) => ({ protocol, port: 80, endPort: 90 })),
  ];
  const spec = {
    podSelector: {},
    policyTypes: ['Ingress', 'Egress'],
    ingress: [{ from: peers, ports }],
    egress: [{ to: peers, ports }],
  };
  const policy = parsePolicy({ metadata: { namespace: 'default', name: 'sample' }, spec });
  model.setPolicy(policy.key, policy);
  model.setEndpoint('pod', {
    namespace: 'default',
    labels: {},
    ips,
    ports: [{ name: 'web', protocol: 'TCP', port: 8080 }],
    local: { link: DEVICE },
  });
  const clusterCidrs = families.map((family) => PODS[family]);
  return [policyBase(clusterCidrs, VXLAN_PORT), ...atOnce(model.take()).values()];
}

function encryptionFragment(clusterCidrs: readonly string[]): Fragment {
  const self = { name: 'here', addresses: [], podCidrs: clusterCidrs };
  const view = {
    self,
    nodes: [],
    podRanges: clusterCidrs,
    synced: true,
    interfaces: [],
    uplink: { local: '', mtu: 1500 },
    undialable: new Set([self.name]),
  };
  return wireguard.guardRules(view, 'required');
}
