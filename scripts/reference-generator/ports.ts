/**
 * The ports of a node. The descriptions are written here, and the numbers come from the product.
 */

import { INGRESS_PORTS } from '../../agents/common/routing/gateway/shared-ports.ts';
import { PROXY_PORTS } from '../../agents/common/routing/ingress-services.ts';
import { RESOLVER_PORT } from '../../agents/node/common/resolver-address.ts';
import { PING_PORT, WIREGUARD_PORTS } from '../../agents/node/network/encryption.ts';
import { VXLAN_PORT } from '../../agents/node/network/links.ts';
import { NODE_PORTS } from '../../src/api/objects/context.ts';
import { BEACON_PORT } from '../../src/mesh/beacon-socket.ts';
import { IMPORT_GATEWAY_PORTS } from '../../src/resources/networking/multicluster.ts';
import { RECEIVER_PORTS } from '../../src/resources/storage/replicated/limits.ts';
import { flagOf, SETTINGS } from '../../src/settings/settings.ts';
import { tableOf } from '../lib/markdown-table.ts';
import { blocks, code } from './markdown.ts';

type Range = { readonly first: number; readonly last: number };

const range = ({ first, last }: Range): string => `${first} to ${last}`;

function configurable(key: 'apiPort' | 'meshPort' | 'kubeletPort' | 'fleetPort'): string {
  return `TCP ${SETTINGS[key].fallback()} (${code(flagOf(key))})`;
}

const BETWEEN_NODES = [
  [configurable('meshPort'), 'the mesh: Raft, heartbeats, exec, logs, images', 'yes (Noise)'],
  [configurable('apiPort'), 'the Kubernetes API, for the pods of other nodes', 'yes (TLS)'],
  [
    configurable('fleetPort'),
    'at a hub: connections of sites, on their way to the leader',
    'yes (Noise)',
  ],
  [`UDP ${VXLAN_PORT}`, 'traffic between pods (VXLAN)', 'no'],
  [
    `UDP ${WIREGUARD_PORTS.join(', ')}`,
    `traffic between pods through NAT, or with ${code(flagOf('podNetworkEncryption'))}`,
    'yes (WireGuard)',
  ],
  [
    `UDP ${PING_PORT}`,
    'finding paths through NAT; local only, so do not open it',
    'no, but signed',
  ],
  [`UDP ${BEACON_PORT}`, 'finding members on the local network, by multicast', 'no, but signed'],
  [
    `TCP ${range(RECEIVER_PORTS)}`,
    "replicated volumes, between the nodes' addresses in the pod network",
    'yes (TLS)',
  ],
  ['IP protocol 112', 'VRRP, with an AddressPool or an API address', 'no'],
];

const FROM_CLIENTS = [
  [configurable('apiPort'), 'the Kubernetes API and the console'],
  [configurable('kubeletPort'), 'the [kubelet API](kubelet-api.md), for monitoring'],
  [configurable('fleetPort'), 'the sites of a fleet, once this cluster is their hub'],
  [`TCP ${[...INGRESS_PORTS.keys()].join(', ')}`, 'Ingresses, once there is one'],
  [
    `TCP and UDP ${range(NODE_PORTS)}`,
    `the node ports of Services (${code(flagOf('serviceNodePortRange'))})`,
  ],
  ['as declared', 'Services of type LoadBalancer, listeners of Gateways, and `hostPort`s'],
];

const FROM_PODS = [
  [configurable('apiPort'), 'the Service `kubernetes`'],
  [`UDP and TCP ${RESOLVER_PORT}`, "the node's DNS resolver; pods ask at port 53"],
  [`TCP and UDP ${range(IMPORT_GATEWAY_PORTS)}`, 'the gateway to the Services of other sites'],
  [`TCP ${range(PROXY_PORTS)}`, 'the proxy behind the ports of Ingresses and Gateways'],
];

/** The generated part of ports.md. */
export function portsText(): string {
  return blocks(
    '## Between nodes',
    tableOf(['Port', 'Used for', 'Encrypted'], BETWEEN_NODES),
    '## From clients',
    tableOf(['Port', 'Used for'], FROM_CLIENTS),
    '## From pods to a node',
    tableOf(['Port', 'Used for'], FROM_PODS),
  );
}
