/** Finds which of a node's traffic other firewalls block, and gives the commands that allow it. */

import { networkInterfaces } from 'node:os';
import { PROXY_PORTS } from '../../../agents/common/routing/ingress-services.ts';
import { readFirewalls } from '../../../agents/node/common/firewall/read.ts';
import {
  betweenPods,
  type Firewall,
  type Packet,
  refuses,
} from '../../../agents/node/common/firewall/verdict.ts';
import { openNftables } from '../../../agents/node/common/nftables/libnftables.ts';
import { RESOLVER_PORT } from '../../../agents/node/common/resolver-address.ts';
import { WIREGUARD_PORTS } from '../../../agents/node/network/encryption.ts';
import { VXLAN_PORT } from '../../../agents/node/network/links.ts';
import type { MemberStatus } from '../../control/types.ts';
import { atOnce } from '../../lib/event-loop/time-budget.ts';
import { familyOf, type IpFamily, parseIp } from '../../lib/ip.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import { type Finding, orElse, warning } from './finding.ts';

export type FirewallSite = Pick<NodeConfig, 'apiPort' | 'meshPort' | 'advertiseAddress'> & {
  readonly podCidrs: readonly string[];
  /** The other nodes. Undefined if the local node is not running. */
  readonly peers: readonly Pick<MemberStatus, 'node' | 'role' | 'addresses'>[] | undefined;
  /**
   * Set only on a worker, whose `peers` are the replicas. Workers reach each other only through the
   * pod network, so only the tunnel's port is checked for them. Default: none.
   */
  readonly otherWorkers?: FirewallSite['peers'];
};

/** A firewall rule that accepts traffic. Ports may be a range: `80-90`. */
type Opening = {
  readonly from?: string;
  readonly to?: string;
  readonly ports?: readonly [protocol: Packet['protocol'], ports: number | string];
};

type Need = {
  readonly what: string;
  /** Example packets. The need is unmet if the firewall refuses any of them. */
  readonly samples: readonly Packet[];
  readonly openings: readonly Opening[];
  /**
   * An installation may do without this traffic, so it is reported only if the same firewall also
   * blocks required traffic.
   */
  readonly isOptional?: true;
};

const ANY_NODE = '<node>';

/** Checks the host's firewalls against the traffic that the node needs. Changes no rule. */
export async function checkFirewall(site: FirewallSite): Promise<Finding[]> {
  const unmet: { firewall: Firewall; need: Need }[] = [];
  for (const family of new Set(site.podCidrs.map(familyOf))) {
    for (const firewall of await readFirewalls(openNftables(), family)) {
      // The node is not running yet. When it starts, it allows the pods' traffic in Docker's
      // forward chain itself.
      if (!site.peers && firewall.hook === 'forward' && firewall.chains.has('DOCKER-USER'))
        continue;
      for (const need of needsOf(site, family))
        if (need.samples.some((packet) => atOnce(refuses(firewall, packet))))
          unmet.push({ firewall, need });
    }
  }
  const findings = [...Map.groupBy(unmet, ({ firewall }) => nameOf(firewall))].map(
    ([name, own]) => {
      const commands = own.flatMap(({ firewall, need }) =>
        need.openings.map((opening) => commandOf(firewall, opening, site)),
      );
      if (name === 'firewalld') commands.push('firewall-cmd --reload');
      const hasPlaceholder = commands.some((command) => command.includes(ANY_NODE));
      const head = hasPlaceholder ? `run, with each other node's address for ${ANY_NODE}:` : 'run:';
      const detail = `${name} refuses ${[...new Set(own.map(({ need }) => need.what))].join(', ')}`;
      const isNeeded = own.some(({ need }) => !need.isOptional);
      return isNeeded && warning(detail, [head, ...new Set(commands)].join('\n'));
    },
  );
  return orElse(
    findings,
    'no rule of another firewall blocks the traffic of nodes, pods or Ingresses',
  );
}

function needsOf(site: FirewallSite, family: IpFamily): Need[] {
  const { apiPort, meshPort, peers, otherWorkers = [] } = site;
  const pods = site.podCidrs.filter((cidr) => familyOf(cidr) === family);
  const nodes = [...(peers ?? []), ...otherWorkers].flatMap(({ node, role, addresses }) =>
    addresses
      .flatMap((address) => /^\/ip[46]\/([^/]+)\/tcp\/\d+(\/p2p\/\w+)?$/.exec(address)?.[1] ?? [])
      .filter((ip) => parseIp(ip) !== undefined && familyOf(ip) === family && !ip.includes('%'))
      .map((ip) => ({ node, role, ip })),
  );
  const clients = { except: [...pods, ...site.advertiseAddress, ...nodes.map(({ ip }) => ip)] };
  const input = (from: Packet['from'], protocol: Packet['protocol'], port: number): Packet => ({
    hook: 'input',
    from,
    protocol,
    port,
  });
  const ofNode = (from: Packet['from']) => [
    input(from, 'tcp', meshPort),
    input(from, 'tcp', apiPort),
    input(from, 'udp', VXLAN_PORT),
  ];
  const nodePorts = [
    ['tcp', meshPort],
    ['tcp', apiPort],
    ['udp', VXLAN_PORT],
    ['udp', WIREGUARD_PORTS.join('-')],
  ] as const;
  return [
    ...(peers
      ? []
      : [{ what: 'other nodes', samples: ofNode(clients), openings: [{ from: ANY_NODE }] }]),
    ...nodes.map(({ node, role, ip: from }) => ({
      what: `node ${node}`,
      samples: peers?.some((one) => one.node === node)
        ? ofNode(from)
        : [input(from, 'udp', VXLAN_PORT)],
      openings:
        role === 'untrusted-worker' ? nodePorts.map((ports) => ({ from, ports })) : [{ from }],
    })),
    ...pods.flatMap((cidr): Need[] => [
      {
        what: 'pods',
        samples: [input(cidr, 'udp', RESOLVER_PORT), input(cidr, 'tcp', apiPort)],
        openings: [{ from: cidr }],
      },
      {
        what: 'clients of Ingresses and Gateways',
        samples: [{ ...input(clients, 'tcp', PROXY_PORTS.first), to: cidr, isTranslated: true }],
        openings: [{ to: cidr, ports: ['tcp', `${PROXY_PORTS.first}-${PROXY_PORTS.last}`] }],
      },
      {
        what: 'forwarding from pods',
        samples: [{ ...input(cidr, 'tcp', 80), hook: 'forward' }, betweenPods(cidr)],
        openings: [{ from: cidr }],
      },
      {
        what: 'clients of node ports and load balancers',
        samples: [{ ...input(clients, 'tcp', 80), hook: 'forward', to: cidr, isTranslated: true }],
        openings: [{ to: cidr }],
      },
    ]),
    {
      what: 'clients of the API',
      samples: [input(clients, 'tcp', apiPort)],
      openings: [{ ports: ['tcp', apiPort] }],
      isOptional: true,
    },
  ];
}

function nameOf({ program, table }: Firewall): string {
  return program === 'nft' ? `the table ${table}` : program;
}

function commandOf(firewall: Firewall, opening: Opening, site: FirewallSite): string {
  const { program, family, table, chain, hook } = firewall;
  const { from, to, ports: [protocol, ports] = [] } = opening;
  const span = `${ports}`.replace('-', ':');
  const words = (...parts: readonly (string | false | undefined)[]) =>
    parts.filter(Boolean).join(' ');
  if (program === 'ufw') {
    const target = protocol ? `to ${to ?? 'any'} port ${span} proto ${protocol}` : to && `to ${to}`;
    return words('ufw', hook === 'forward' && 'route', 'allow', from && `from ${from}`, target);
  }
  if (program === 'firewalld')
    return `firewall-cmd --permanent ${firewalldOptions(firewall, opening, site)}`;
  if (program === 'nft') {
    const ip = family === 'IPv4' ? 'ip' : 'ip6';
    const addresses = [from && `${ip} saddr ${from}`, to && `${ip} daddr ${to}`];
    return words(
      'nft insert rule',
      table,
      chain,
      ...addresses,
      protocol && `${protocol} dport ${ports}`,
      'accept',
    );
  }
  const addresses = [from && `-s ${from}`, to && `-d ${to}`];
  return words(
    program,
    '-I',
    chain,
    ...addresses,
    protocol && `-p ${protocol} --dport ${span}`,
    '-j ACCEPT',
  );
}

function firewalldOptions(firewall: Firewall, opening: Opening, site: FirewallSite): string {
  const { from, to, ports } = opening;
  if (ports === undefined) return `--zone=trusted --add-source=${from ?? to}`;
  const [protocol, port] = ports;
  const zone = zoneOf(firewall, site);
  const add = zone === undefined ? '--add' : `--zone=${zone} --add`;
  if (from === undefined) return `${add}-port=${port}/${protocol}`;
  return `${add}-rich-rule='rule family=${firewall.family.toLowerCase()} source address=${from} port port=${port} protocol=${protocol} accept'`;
}

/**
 * Returns the firewalld zone of the interface that has the node's address, or undefined if that
 * interface is bound to no zone.
 */
function zoneOf({ chains }: Firewall, { advertiseAddress }: FirewallSite): string | undefined {
  const [device] =
    Object.entries(networkInterfaces()).find(([, own]) =>
      own?.some(({ address }) => advertiseAddress.includes(address)),
    ) ?? [];
  if (device === undefined) return undefined;
  return [...chains.values()]
    .flat()
    .filter(({ matches }) => matches.some(({ values }) => values.includes(device)))
    .map(({ action }) => (typeof action === 'object' ? action.chain : ''))
    .map((chain) => /^filter_IN_(?!policy_)([\w-]+)$/.exec(chain)?.[1])
    .find(Boolean);
}
