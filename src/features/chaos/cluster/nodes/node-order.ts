/** What a node needs for a NodeChaos besides the spec: whom to cut off, and how to keep its lease. */

import { isAlreadyExists } from '../../../../client/errors.ts';
import type { Client } from '../../../../client/types.ts';
import type { ExperimentRecordSpec } from '../../kinds/experiment-record.ts';
import type { NodeOrder } from '../../kinds/injection.ts';
import { durationMsOf } from '../../kinds/node-chaos.ts';
import type { NodeChaosSpec } from '../../kinds/schemas/node-chaos.ts';
import type { NodeChaosPorts } from './ports.ts';

export type OrderSources = { readonly client: Client; readonly ports: NodeChaosPorts };

/**
 * The account of the stand-in, the helper process that renews a fault's lease on the target node.
 * Its role lets it get an Injection by name, and nothing else.
 */
const STAND_IN_ACCOUNT = { namespace: 'kube-system', name: 'chaos-stand-in' };
/**
 * The token outlives the fault's duration by this much, for a late start, a reboot, and clock skew.
 */
const TOKEN_MARGIN_SECONDS = 900;

export async function nodeOrderOf(
  { client, ports }: OrderSources,
  spec: NodeChaosSpec,
  record: ExperimentRecordSpec,
): Promise<Omit<NodeOrder, 'outlastsSilence'>> {
  const expirationSeconds = Math.ceil((durationMsOf(spec) ?? 0) / 1000) + TOKEN_MARGIN_SECONDS;
  const account = { apiVersion: 'v1', kind: 'ServiceAccount', metadata: STAND_IN_ACCOUNT } as const;
  await client.create('ServiceAccount', account).catch((error: unknown) => {
    if (!isAlreadyExists(error)) throw error;
  });
  const { token } = await client.requestToken(STAND_IN_ACCOUNT, {
    audiences: [],
    expirationSeconds,
  });
  const targets = new Set(record.targets.map(({ id }) => id));
  return {
    servers: ports.apiServers(),
    authorityPem: ports.authorityPem(),
    token,
    ...(spec.action === 'partition' && { peers: peersOf({ client, ports }, targets) }),
  };
}

/** The addresses and pod ranges of all nodes and witnesses that are not targets. */
function peersOf({ client, ports }: OrderSources, targets: ReadonlySet<string>): string[] {
  const nodes = client.informer('Node').list();
  const everyone = [
    ...ports.members(),
    ...nodes.map(({ metadata: { name }, spec, status }) => {
      const ips = (status?.addresses ?? []).filter(({ type }) => type.endsWith('IP'));
      return { name, addresses: [...ips.map(({ address }) => address), ...(spec?.podCIDRs ?? [])] };
    }),
  ];
  const addressesOf = (isTarget: boolean) =>
    new Set(everyone.flatMap((one) => (targets.has(one.name) === isTarget ? one.addresses : [])));
  // Leave out the addresses that a target has too: machines behind different routers may have the
  // same private address.
  return [...addressesOf(false).difference(addressesOf(true))].sort();
}
