/** The addresses of a NetworkChaos' `externalTargets`, as the pods of this node resolve them. */

import { lookup, Resolver } from 'node:dns/promises';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import {
  RESOLVER_ADDRESSES,
  RESOLVER_PORT,
} from '../../../../../agents/node/common/resolver-address.ts';
import type { FaultLease } from '../../../../faults/types.ts';
import { joinHostPort } from '../../../../lib/ip.ts';
import type { Peer } from '../../faults/network/placement.ts';
import { parseExternalTarget } from '../../kinds/network-chaos.ts';

export type ResolvedTargets = {
  readonly peers: readonly Peer[];
  /** True if a name has an address that the lease has not seen before. */
  readonly hasGrown: boolean;
  /** An error message that lists the names that have never resolved to an address. */
  readonly unresolved?: string;
};

/** Beyond this limit, the oldest addresses of a name are dropped. */
const ADDRESSES_PER_NAME_MAX = 256;
const QUERY_TIMEOUT_MS = 1000;

/** A name keeps its earlier addresses, since pods may still be connected to them. */
export async function resolveExternalTargets(
  { directory }: FaultLease,
  texts: readonly string[],
): Promise<ResolvedTargets> {
  const targets = texts.flatMap((text) => parseExternalTarget(text) ?? []);
  const names = [...new Set(targets.flatMap((target) => ('name' in target ? [target.name] : [])))];
  const file = `${directory}/names.json`;
  const known = new Map<string, readonly string[]>(
    JSON.parse(await readFile(file, 'utf8').catch(() => '[]')),
  );
  let hasGrown = false;
  await Promise.all(
    names.map(async (name) => {
      const former = known.get(name) ?? [];
      const all = new Set([...former, ...(await addressesOf(name))]);
      hasGrown ||= all.size > former.length;
      known.set(name, [...all].slice(-ADDRESSES_PER_NAME_MAX));
    }),
  );
  if (hasGrown) {
    await writeFile(`${file}.new`, JSON.stringify([...known]));
    await rename(`${file}.new`, file);
  }
  const peers = targets.flatMap((target): Peer[] => {
    if ('address' in target) return [target];
    const { name, ...port } = target;
    return (known.get(name) ?? []).map((address) => ({ address, ...port }));
  });
  const unknown = names.filter((name) => known.get(name)?.length === 0);
  if (unknown.length === 0) return { peers, hasGrown };
  const unresolved = `externalTargets: DNS has no address for ${unknown.join(', ')}; give an address or a full name, such as db.shop.svc.cluster.local`;
  return { peers, hasGrown, unresolved };
}

/** Asks the pods' resolver, or the host's if the node runs none. */
async function addressesOf(name: string): Promise<string[]> {
  const own = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  const server = own.find(({ address }) => Object.values(RESOLVER_ADDRESSES).includes(address));
  if (server === undefined) {
    const found = await lookup(name, { all: true }).catch(() => []);
    return found.map(({ address }) => address);
  }
  const resolver = new Resolver({ timeout: QUERY_TIMEOUT_MS, tries: 1 });
  resolver.setServers([joinHostPort(server.address, RESOLVER_PORT)]);
  const answers = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)]);
  return answers.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
}
