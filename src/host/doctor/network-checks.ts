/** Checks of ports, routes and names. Each evaluation is pure. */

import { portKey } from '../../../agents/common/load-balancers.ts';
import { listeningPorts } from '../../../agents/node/announcer/host.ts';
import { DEVICE_PREFIX, readInterfaces, VXLAN_PORT } from '../../../agents/node/network/links.ts';
import { describeOverlaps, type SiteNetwork } from '../../../agents/node/network/site-networks.ts';
import { readTextFile } from '../../lib/decode-text.ts';
import { familyOf } from '../../lib/ip.ts';
import { NO_ADDRESS } from '../../settings/default-address.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import { portProblems } from '../free-ports.ts';
import { managedLinks, NETWORK_MANAGER_DROP_IN } from '../network-manager.ts';
import { type Finding, fromMessage, orElse, warning } from './finding.ts';

/** Checks that the node's ports are free. For use while the node is not running. */
export async function checkFreePorts(config: NodeConfig): Promise<Finding[]> {
  const problems = await portProblems(config);
  const taken = await listeningPorts(config.advertiseAddress);
  // The tunnel device outlives a stopped node and keeps the VXLAN port, which is no conflict.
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

/** Warns if NetworkManager reports that it configures any of the node's links. */
export async function checkNetworkManager(): Promise<Finding[]> {
  const links = await managedLinks();
  return orElse(
    [
      links.length > 0 &&
        warning(
          `NetworkManager configures ${links.join(', ')}, and may take them down`,
          `reboot: a starting node writes ${NETWORK_MANAGER_DROP_IN}, but NetworkManager applies that file only to links that are created later`,
        ),
    ],
    "NetworkManager configures none of the node's links",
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

/** Checks the node's name and address, and the upstream name servers of the cluster's DNS. */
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
