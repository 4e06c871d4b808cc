/** The proxy and the rules of a DNS fault in one pod. Pure. */

import { fileURLToPath } from 'node:url';
import { familyOf } from '../../../../lib/ip.ts';
import { type ProxyPlan, WHILE_LEASED } from '../proxy/pod-proxies.ts';
import type { ProxyReport } from '../proxy/report.ts';
import { DNS_PORT, FIRST_UID, HEARTBEAT_MS, LOOPBACK, SLOTS } from '../proxy/slots.ts';
import type { DnsFault } from './wrong-answer.ts';

export type DnsProxyConfig = { readonly fault: DnsFault; readonly servers: readonly string[] };

const PROGRAM = fileURLToPath(new URL('./dns-proxy.ts', import.meta.url));
const ALIVE_MS = 4 * HEARTBEAT_MS;
/** Queries are rewritten before the pod's own firewall sees them, and replies after it. */
const PRIORITY = { queries: -350, replies: 350 };

/** `servers` are the IP addresses of the pod's name servers. */
export function dnsPlan(fault: DnsFault, servers: readonly string[]): ProxyPlan {
  const config: DnsProxyConfig = { fault, servers };
  return { program: PROGRAM, config, rules: (report) => rulesOf(servers, report) };
}

function rulesOf(servers: readonly string[], { slot, ports }: ProxyReport): string {
  const listeners = servers.flatMap((server, index) =>
    ['udp', 'tcp'].map((protocol, offset) => ({
      server,
      protocol,
      port: ports[2 * index + offset],
      ip: familyOf(server) === 'IPv4' ? 'ip' : 'ip6',
      loopback: LOOPBACK[familyOf(server)],
    })),
  );
  const inForce = `${WHILE_LEASED} meta nfproto @alive`;
  const uid = FIRST_UID + slot;
  const heartbeats = listeners
    .filter(({ protocol }) => protocol === 'udp')
    .map(({ port }) => `meta skuid ${uid} udp dport ${port} update @alive { meta nfproto }`);
  const queries = listeners.map(
    ({ server, protocol, port, ip, loopback }) =>
      `${inForce} ${ip} daddr ${server} ${protocol} dport ${DNS_PORT} ` +
      `${ip} daddr set ${loopback} ${protocol} dport set ${port} accept`,
  );
  const replies = listeners.map(
    ({ server, protocol, port, ip, loopback }) =>
      `${inForce} ${ip} saddr ${loopback} ${protocol} sport ${port} ${protocol} dport != ${port} ` +
      `${ip} saddr set ${server} ${protocol} sport set ${DNS_PORT} accept`,
  );
  // Skip the queries that this proxy, or one in a later slot, forwards. They would otherwise loop
  // back to this proxy.
  const passed = `meta skuid ${uid}-${FIRST_UID + SLOTS} accept`;
  return `
    set alive {
      type nf_proto; flags dynamic, timeout; timeout ${ALIVE_MS}ms; size 8; elements = { ipv4, ipv6 };
    }
    chain queries {
      type route hook output priority ${PRIORITY.queries + slot};
      ${[...heartbeats, passed, ...queries].join('\n')}
    }
    chain replies {
      type filter hook postrouting priority ${PRIORITY.replies};
      ${replies.join('\n')}
    }`;
}
