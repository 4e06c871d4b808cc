/** What ExternalName backends need from the host: DNS and its own addresses. */

import { Resolver } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { canonicalIp, joinHostPort } from '../../../src/lib/ip.ts';
import { hostAddresses } from '../common/host-addresses.ts';
import { RESOLVER_ADDRESSES, RESOLVER_PORT } from '../common/resolver-address.ts';
import type { NameAnswer } from './name-cache.ts';

const QUERY = { timeout: 2000, tries: 2 };
const NO_RECORD: readonly unknown[] = ['ENOTFOUND', 'ENODATA'];

/** The addresses of the host's interfaces, also of those without a carrier, in canonical form. */
export async function ownAddresses(): Promise<string[]> {
  return (await hostAddresses()).map(({ address }) => canonicalIp(address));
}

/**
 * Asks the node's resolver, which has the cluster's stub domains and hosts. Where none runs, asks
 * the servers of /etc/resolv.conf.
 */
export async function lookUpOnNode(name: string): Promise<NameAnswer> {
  const own = (networkInterfaces()['lo'] ?? []).map(({ address }) => address);
  const address = Object.values(RESOLVER_ADDRESSES).find((one) => own.includes(one));
  if (address === undefined) return lookUp(name);
  const answer = await lookUp(name, joinHostPort(address, RESOLVER_PORT));
  return answer.kind === 'failed' && answer.reason === 'ECONNREFUSED' ? lookUp(name) : answer;
}

/**
 * Looks up the A and AAAA records of a fully qualified name at `server` (`ip:port`), or at the
 * host's servers. It avoids getaddrinfo, which returns no TTL, and with a silent server would block
 * a thread of the pool that file writes need.
 */
export async function lookUp(name: string, server?: string): Promise<NameAnswer> {
  const resolver = new Resolver(QUERY);
  if (server !== undefined) resolver.setServers([server]);
  const results = await Promise.allSettled([
    resolver.resolve4(name, { ttl: true }),
    resolver.resolve6(name, { ttl: true }),
  ]);
  const records = results.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  const [reason] = results
    .flatMap((one) => (one.status === 'rejected' ? [String(one.reason.code)] : []))
    .filter((code) => !NO_RECORD.includes(code));
  if (reason !== undefined && records.length === 0) return { kind: 'failed', reason };
  const addresses = records.map(({ address }) => canonicalIp(address));
  const ttlSeconds = records.length === 0 ? 0 : Math.min(...records.map(({ ttl }) => ttl));
  return { kind: 'answered', addresses, ttlMs: ttlSeconds * 1000 };
}
