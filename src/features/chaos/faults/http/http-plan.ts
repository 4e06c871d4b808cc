/** The proxy, the routes and the rules of an HTTP fault in one pod. */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { crc32 } from 'node:zlib';
import type { Change, FaultLease } from '../../../../faults/types.ts';
import { familyOf, joinHostPort } from '../../../../lib/ip.ts';
import { type PodNetwork, type ProxyPlan, tableOf, WHILE_LEASED } from '../proxy/pod-proxies.ts';
import type { ProxyReport } from '../proxy/report.ts';
import { FIRST_UID, LOOPBACK, SLOTS, SOURCE_PORT_MAX } from '../proxy/slots.ts';
import { earlierRules, endEarlierConnections } from './earlier-connections.ts';
import type { HttpFault } from './http-fault.ts';

export type HttpProxyConfig = { readonly fault: HttpFault; readonly ips: readonly string[] };

const PROGRAM = fileURLToPath(new URL('./http-proxy.ts', import.meta.url));
/** The packet mark on what the proxy in slot 0 sends to the application. Later slots count up. */
const FIRST_MARK = 0x5c40;
/**
 * The base priority of the chains. The last `tproxy` statement wins, and lower slots must win, so
 * their chains run later.
 */
const PRIORITY = -150;

/**
 * Returns the plan for one pod. Also writes the commands that undo its routes to a file in the
 * lease's directory.
 */
export async function httpPlan(
  lease: FaultLease,
  pod: PodNetwork,
  fault: HttpFault,
): Promise<ProxyPlan> {
  const config: HttpProxyConfig = { fault, ips: pod.ips };
  const { port } = fault;
  const earlier = { table: tableOf(lease), port, proxyPortMax: SOURCE_PORT_MAX };
  return {
    program: PROGRAM,
    config,
    changes: [...(await routeChanges(lease, pod, port)), markChange(lease)],
    rules: (report) =>
      incomingRules(pod, port, report) + outgoingRules(config, markOf(lease), report),
    finish: ({ slot }) => endEarlierConnections(pod, { ...earlier, uid: FIRST_UID + slot }),
  };
}

/**
 * The mark of the lease's outgoing connections, and also the number of its routing table. It is far
 * above the numbers that administrators use.
 */
const markOf = (lease: FaultLease): number => 2 ** 30 + (crc32(lease.id) >>> 2);

/**
 * Returns routes that deliver two kinds of packets locally in the pod: marked packets, and the
 * application's replies to the proxy, which are addressed to the real client.
 */
async function routeChanges(lease: FaultLease, pod: PodNetwork, port: number): Promise<Change[]> {
  const table = `table ${markOf(lease)}`;
  const route = `local default dev lo ${table}`;
  const rules = [
    `ipproto tcp sport ${port} dport 1-${SOURCE_PORT_MAX}`,
    `fwmark ${markOf(lease)}`,
  ].map((selector) => `rule add priority 1 ${selector} ${table}\n`);
  const inverse = join(lease.directory, `${pod.id}.routes`);
  await writeFile(inverse, `route replace ${route}\nroute del ${route}\nrule flush ${table}\n`);
  return pod.ips.map((ip) => {
    const option = familyOf(ip) === 'IPv4' ? '-4' : '-6';
    return {
      name: `routes${option}`,
      apply: ['ip', option, '-batch', '-'],
      input: `route replace ${route}\n${rules.join('')}`,
      undo: ['ip', option, '-batch', inverse],
    };
  });
}

/**
 * Marks the packets of outgoing connections. The rule is in a separate table that outlasts the
 * proxy, so that those connections can finish when the fault ends.
 */
function markChange(lease: FaultLease): Change {
  const [table, mark] = [`${tableOf(lease)}-marks`, markOf(lease)];
  const hook = `type route hook output priority ${PRIORITY + 1}`;
  const rule = `ct direction original ct mark ${mark} meta mark set ${mark}`;
  return {
    name: 'marks',
    apply: ['nft', `table ${table} { chain marks { ${hook}; ${rule}; }; }`],
    undo: ['nft', `add table ${table}; delete table ${table}`],
  };
}

function incomingRules({ ips }: PodNetwork, port: number, { slot, ports }: ProxyReport): string {
  const redirects = ips.map((address, index) => {
    const ip = familyOf(address) === 'IPv4' ? 'ip' : 'ip6';
    const listener = joinHostPort(LOOPBACK[familyOf(address)], ports[index] ?? 0);
    // Redirect only if the application has a socket for the packet. Otherwise the connection is
    // refused, as it would be without the fault.
    const hasSocket = 'socket transparent { 0, 1 }';
    return `${WHILE_LEASED} ${ip} daddr ${address} tcp dport ${port} ${hasSocket} tproxy ${ip} to ${listener}`;
  });
  const earlierMarks = Array.from({ length: slot }, (_, earlier) => FIRST_MARK + earlier);
  return `${earlierRules()}
    chain to-proxy {
      ${redirects.join('\n')}
    }
    chain from-clients {
      type filter hook prerouting priority ${PRIORITY - slot};
      iif != lo tcp dport ${port} jump earlier
      iif != lo goto to-proxy
      ${earlierMarks.map((mark) => `meta mark ${mark} goto to-proxy`).join('\n')}
    }
    chain from-proxy {
      type filter hook output priority ${PRIORITY};
      meta skuid ${FIRST_UID + slot} tcp dport ${port} fib daddr type local meta mark set ${FIRST_MARK + slot}
    }`;
}

/**
 * The rules for the pod's outgoing connections. If no proxy accepts a SYN, its retransmission and
 * all later connections bypass the proxy.
 */
function outgoingRules(
  { ips, fault }: HttpProxyConfig,
  mark: number,
  { slot, ports }: ProxyReport,
): string {
  const redirects = ips.map(familyOf).map((family, index) => {
    const listener = joinHostPort(LOOPBACK[family], ports[index] ?? 0);
    return `meta l4proto tcp tproxy ${family === 'IPv4' ? 'ip' : 'ip6'} to ${listener} accept`;
  });
  const isSyn = `tcp dport ${fault.port} tcp flags syn / syn,ack`;
  // Skip the connections that this proxy, or one in a later slot, opens. They would otherwise loop
  // back to this proxy.
  const isPassedOn = `meta skuid ${FIRST_UID + slot}-${FIRST_UID + SLOTS}`;
  return `
    set refused { type nf_proto; flags dynamic; size 8; }
    chain to-servers {
      type filter hook output priority ${PRIORITY - slot};
      oif lo accept
      ${isPassedOn} accept
      tcp dport ${fault.port} jump earlier
      ${WHILE_LEASED} meta nfproto != @refused ${isSyn} ct mark set ${mark}
    }
    chain outgoing-to-proxy {
      ${redirects.join('\n')}
      add @refused { meta nfproto } ct mark set 0 drop
    }
    chain from-pod {
      type filter hook prerouting priority ${PRIORITY};
      meta mark ${mark} ${isSyn} goto outgoing-to-proxy
    }`;
}
