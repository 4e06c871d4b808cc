/** Finds the nodes that hold an address for clients, and one that can try it as a client would. */

import { listPools, poolContains } from '../../../../../agents/common/address-pools.ts';
import { isUndialable } from '../../../../../agents/common/undialable.ts';
import type { Client } from '../../../../client/types.ts';
import {
  cidrAddress,
  cidrContains,
  familyOf,
  formatRange,
  hostCidr,
  parseRange,
} from '../../../../lib/ip.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { NODES_MAX } from '../../../traffic/observations.ts';
import { kubectl } from '../../common/commands.ts';
import type { Finding } from '../../common/diagnosis.ts';
import type { World } from '../../common/explainer.ts';
import { mayReadAll, oncePerWorld } from '../../common/lookups.ts';
import { listOf, refOf } from '../../common/refs.ts';
import { nodeOf, notProbed, probersOf } from './hops.ts';

export type Location = {
  readonly address: string;
  /** The node that has the address. Undefined for a virtual address that no answering node has. */
  readonly holder: string | undefined;
  /** The other nodes of its network, each with its address there. */
  readonly neighbours: readonly { readonly node: string; readonly source: string }[];
  /** A node that has not reported its networks, and so may be a neighbour too. */
  readonly silentNode: string | undefined;
  /** The replicas that have a virtual address at once, if there are several. */
  readonly rivals?: readonly string[];
};

/** On an AddressPool: `true` if a router leads to its addresses, which lie in no node's network. */
const ROUTED_ANNOTATION = 'skein.io/routed';

const poolsOf = oncePerWorld(({ client }) => listPools(client as Client));

/** The trusted nodes, connected or not: a node whose process is down still holds its addresses. */
const trustedNodes = oncePerWorld(({ traffic }) =>
  [...traffic.nodes].flatMap(([name, { role }]) => (role === 'untrusted-worker' ? [] : name)),
);

/** The trusted nodes by address. An untrusted worker could claim any address, so it is left out. */
const nodesByAddress = oncePerWorld((world) => {
  return new Map(
    trustedNodes(world).flatMap((name) =>
      (nodeOf(world, name)?.status?.addresses ?? []).map(({ address }) => [address, name] as const),
    ),
  );
});

/**
 * Finds the node that has an address. Only addresses of trusted nodes and of AddressPools get a
 * Location, since a status could name any machine's address.
 */
export function locate(address: string, world: World): Location | Finding {
  const holder = nodesByAddress(world).get(address);
  if (holder !== undefined) {
    const others = probersOf(world)
      .slice(0, NODES_MAX)
      .filter((name) => name !== holder);
    return {
      address,
      holder,
      ...neighboursOf(address, withoutNat(holder, others, world), world),
    };
  }
  const pool = poolsOf(world).find((one) => poolContains(one, address));
  if (pool === undefined)
    return notProbed(`${address} belongs to no trusted node and to no AddressPool`);
  const wanted = Object.entries(pool.spec?.nodeSelector ?? {});
  const nodes = trustedNodes(world).filter((name) =>
    wanted.every(([key, value]) => nodeOf(world, name)?.metadata.labels?.[key] === value),
  );
  const isRouted = pool.metadata.annotations?.[ROUTED_ANNOTATION] === 'true';
  const cause = isRouted ? undefined : whyOutside(address, nodes, world);
  if (cause === undefined) return locateVirtual(address, nodes, world);
  const culprit = refOf(pool as KubeObject);
  const edit =
    "Give the AddressPool addresses of the nodes' network, and change --load-balancer-addresses too on any node that has that flag";
  const mark = kubectl('annotate', culprit, `${ROUTED_ANNOTATION}=true`);
  const remedies = world.mayRead(culprit)
    ? [
        { text: edit, command: kubectl('edit', culprit) },
        {
          text: 'If a router forwards these addresses to the nodes, mark the pool as routed',
          command: mark,
        },
      ]
    : [{ text: edit }];
  return {
    severity: 'error',
    reason: 'AddressOutsideNetwork',
    cause: `the pool address ${cause}`,
    remedies,
    culprit,
  };
}

/**
 * Locates a node's own address. An untrusted worker could claim any address, so no neighbour is
 * asked to probe it.
 */
export function locateOnNode(node: string, address: string, world: World): Location | Finding {
  if (world.traffic.nodes.get(node)?.role !== 'untrusted-worker') return locate(address, world);
  return { address, holder: node, neighbours: [], silentNode: undefined };
}

/** The finding of an `--api-address` that no client reaches. */
export function evaluateApiAddress(world: World): Finding | undefined {
  const { apiAddress, nodes } = world.traffic;
  const replicas = trustedNodes(world).filter((name) => nodes.get(name)?.role === 'replica');
  const cause = apiAddress && whyOutside(apiAddress, replicas, world);
  if (!cause) return undefined;
  const text =
    "Set --api-address to a free address of the nodes' network, restart that node, and get new kubeconfigs";
  return {
    severity: 'warning',
    reason: 'AddressOutsideNetwork',
    cause: `The API address ${cause}`,
    remedies: [{ text }],
  };
}

function locateVirtual(address: string, nodes: readonly string[], world: World): Location {
  const asked = probersOf(world)
    .filter((name) => nodes.includes(name))
    .slice(0, NODES_MAX);
  const holders = asked.filter((name) =>
    world.traffic.cidrsOf(name)?.map(cidrAddress).includes(address),
  );
  const [holder] = holders;
  const unselected = probersOf(world).filter((name) => !nodes.includes(name));
  const others = [...asked, ...withoutNat(holder ?? asked[0], unselected, world)]
    .filter((name) => !holders.includes(name))
    .slice(0, NODES_MAX);
  // Only unmetered replicas count as rivals. The cached addresses of other nodes may date from
  // before the address moved.
  const rivals = withoutNat(holder, holders, world).filter((name) => {
    const { role, isMetered } = world.traffic.nodes.get(name) ?? {};
    return role === 'replica' && !isMetered;
  });
  return {
    address,
    holder,
    ...neighboursOf(address, others, world),
    ...(rivals.length > 1 && { rivals }),
  };
}

/**
 * Returns those of `others` whose addresses can be compared with the addresses of `node`. Nodes
 * behind NAT are excluded, since different sites may use the same private subnet.
 */
function withoutNat(node: string | undefined, others: readonly string[], world: World): string[] {
  const isOpen = (name: string) => !isUndialable(nodeOf(world, name) ?? { metadata: { name } });
  return node !== undefined && isOpen(node) ? others.filter(isOpen) : [];
}

function neighboursOf(
  address: string,
  nodes: readonly string[],
  world: World,
): Pick<Location, 'neighbours' | 'silentNode'> {
  const neighbours = nodes.flatMap((node) => {
    const cidr = networksOf(node, address, world)?.find((one) => cidrContains(one, address));
    return cidr === undefined ? [] : { node, source: cidrAddress(cidr) };
  });
  return { neighbours, silentNode: nodes.find((node) => !world.traffic.cidrsOf(node)) };
}

/**
 * Describes an address that is in no network of `nodes`. Undefined if a node's network contains it,
 * or a node has not reported its networks.
 */
function whyOutside(address: string, nodes: readonly string[], world: World): string | undefined {
  if (nodes.length === 0 || nodes.length > NODES_MAX) return undefined;
  const cidrs = nodes.flatMap((node) => networksOf(node, address, world));
  if (cidrs.some((cidr) => cidr === undefined || cidrContains(cidr, address))) return undefined;
  const networks = new Set(cidrs.flatMap((cidr = '') => parseRange(cidr) ?? []).map(formatRange));
  const isShown = networks.size > 0 && mayReadAll(world, 'Node');
  return `${address} lies in no network of the nodes${isShown ? `, which are in ${listOf([...networks])}` : ''}`;
}

/**
 * Returns a node's networks in the family of `address`. Single-address CIDRs, such as virtual
 * addresses, are left out.
 */
function networksOf(node: string, address: string, { traffic }: World): string[] | undefined {
  return traffic
    .cidrsOf(node)
    ?.filter(
      (cidr) => familyOf(cidr) === familyOf(address) && cidr !== hostCidr(cidrAddress(cidr)),
    );
}
