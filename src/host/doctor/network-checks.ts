/** Checks of firewall, ports, routes and names. Each evaluation is pure. */

import { portKey } from '../../../agents/common/load-balancers.ts';
import { listeningPorts } from '../../../agents/node/announcer/host.ts';
import { openNftables } from '../../../agents/node/common/nftables/libnftables.ts';
import type { NftObject } from '../../../agents/node/common/nftables/port.ts';
import { DEVICE_PREFIX, readInterfaces, VXLAN_PORT } from '../../../agents/node/network/links.ts';
import { describeOverlaps, type SiteNetwork } from '../../../agents/node/network/site-networks.ts';
import { endsInReject, forwardAdmission } from '../../../agents/node/proxy/foreign-rules.ts';
import { legacyFirewall } from '../../../agents/node/proxy/legacy-firewall.ts';
import type { OwnPort } from '../../contracts/cluster-addresses.ts';
import { readTextFile } from '../../lib/decode-text.ts';
import { familyOf } from '../../lib/ip.ts';
import { silentLogger } from '../../lib/logger.ts';
import { ownPorts } from '../../membership/cluster-addresses.ts';
import { NO_ADDRESS } from '../../settings/default-address.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import { portProblems } from '../free-ports.ts';
import { type Finding, fromMessage, orElse, warning } from './finding.ts';

/** Finds other firewalls that block pods, or the ports between nodes. Changes no rule. */
export async function checkFirewall(
  config: NodeConfig,
  podCidrs: readonly string[],
): Promise<Finding[]> {
  const real = openNftables();
  const ignore = async (): Promise<void> => {};
  const nftables = { list: (what: string) => real.list(what), run: ignore };
  const findings: Finding[] = [];
  for (const { table } of (await nftables.list('tables')).nftables) {
    if (table === undefined || String(table['name']).startsWith('skein')) continue;
    const listed = await nftables.list(`table ${table['family']} ${table['name']}`);
    findings.push(...evaluateInput(listed.nftables, ownPorts(config)));
  }
  const report = (message: string) => findings.push(fromMessage('warning', message, ''));
  for (const family of new Set(podCidrs.map(familyOf))) {
    const legacy = { ...legacyFirewall(family), admit: ignore };
    await forwardAdmission({ nftables, legacy, log: silentLogger, report }, family).check(podCidrs);
  }
  return orElse(findings, 'no other firewall denies pods or the ports between nodes by default');
}

/** Warns of an input chain that denies by default, in a table whose rules do not name the ports. */
function evaluateInput(table: readonly NftObject[], ports: readonly OwnPort[]): Finding[] {
  const rules = table.map(({ rule }) => JSON.stringify(rule?.['expr'] ?? []));
  const closed = ports.filter(({ protocol, port }) => {
    const match = `"(${protocol.toLowerCase()}|th)","field":"dport"[^a-z]*"right":[^}]*\\b${port}\\b`;
    return !rules.some((rule) => new RegExp(`${match}.*"accept"`).test(rule));
  });
  const words = closed.map(({ protocol, port }) => `${port}/${protocol.toLowerCase()}`);
  const isUfw = table.some(({ chain }) => String(chain?.['name']).startsWith('ufw'));
  return table.flatMap(({ chain }) => {
    if (chain?.['hook'] !== 'input' || closed.length === 0) return [];
    const name = `${chain['family']} ${chain['table']} ${chain['name']}`;
    if (chain['policy'] !== 'drop' && !endsInReject(table, name)) return [];
    const command =
      chain['table'] === 'firewalld'
        ? 'firewall-cmd --permanent --zone=trusted --add-source=<node> && firewall-cmd --reload'
        : isUfw
          ? 'ufw allow from <node>'
          : `nft insert rule ${name} ${chain['family'] === 'ip6' ? 'ip6' : 'ip'} saddr <node> accept`;
    return warning(
      `the chain ${name} denies by default, and no rule names ${words.join(', ')}`,
      `unless you have, admit the address of each other node: ${command}`,
    );
  });
}

/** The ports of a node that does not run. */
export async function checkFreePorts(config: NodeConfig): Promise<Finding[]> {
  const problems = await portProblems(config);
  const taken = await listeningPorts(config.advertiseAddress);
  // The tunnel of a stopped node keeps its port.
  const hasTunnel = (await readInterfaces()).some(({ ifname }) => ifname.startsWith(DEVICE_PREFIX));
  return orElse(
    [
      ...problems.map((problem) => fromMessage('error', problem, 'change that setting')),
      !hasTunnel &&
        taken.has(portKey({ protocol: 'UDP', port: VXLAN_PORT })) &&
        warning(
          `UDP port ${VXLAN_PORT}, which the tunnel between nodes needs, is in use`,
          'remove the other overlay network (ip -d link show type vxlan; ss -lunp)',
        ),
    ],
    `TCP ${config.apiPort} and ${config.meshPort} and UDP ${VXLAN_PORT} are free`,
  );
}

/** Warns of networks of the host that the cluster's ranges would hide. */
export function evaluateRoutes(
  networks: readonly SiteNetwork[],
  cidrs: readonly string[],
): Finding[] {
  const overlaps = describeOverlaps(networks, cidrs).map((text) =>
    fromMessage('warning', text, ''),
  );
  return orElse(overlaps, `no network of the host overlaps ${cidrs.join(', ')}`);
}

/** The node's name and address, and the name servers behind the cluster's DNS. */
export async function checkNames(
  config: Pick<NodeConfig, 'nodeName' | 'advertiseAddress' | 'resolvConf'>,
): Promise<Finding[]> {
  const { nodeName, advertiseAddress, resolvConf } = config;
  const [address] = advertiseAddress;
  const servers = await readTextFile(resolvConf).catch(() => '');
  return orElse(
    [
      /^(localhost|debian|ubuntu|raspberrypi)(\.|$)/.test(nodeName) &&
        warning(
          `"${nodeName}" is a default host name, and each node needs its own`,
          'before the first start: hostnamectl set-hostname <name>, or --node-name',
        ),
      address === NO_ADDRESS[familyOf(address)] &&
        warning(
          `other machines cannot reach ${address}`,
          'connect a network, or set --advertise-address',
        ),
      !/^\s*nameserver\s/m.test(servers) &&
        warning(
          `${resolvConf} has no name server: pods resolve only names of the cluster`,
          'add a nameserver line, or name another file with --resolv-conf',
        ),
    ],
    `${nodeName} at ${advertiseAddress.join(', ')}`,
  );
}
