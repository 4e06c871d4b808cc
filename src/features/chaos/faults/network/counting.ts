/**
 * The rules that count a fault's packets, leaving out the probes with which Skein's diagnostics
 * test network paths. Pure.
 */

import { PROBE_MSS } from '../../../../lib/linux/half-open.ts';
import type { LocalPod, Side } from './placement.ts';
import { type Chain, SYNTAX, setOf, type Table, UNLESS_EXPIRED } from './tables.ts';

const SYN = 'tcp flags & (syn | ack) == syn';
const SYN_ACK = 'tcp flags & (syn | ack) == syn | ack';
const RESET = 'tcp flags & rst == rst';
const UNLESS_PROBE = `${SYN} tcp option maxseg size ${PROBE_MSS} return`;
const HANDSHAKES_MAX = 65_536;

/** The statement that counts a matched packet. */
export const count = (side: Side): string => `jump count_${side}`;

/**
 * Returns the sets and chains that `count` needs in the `inet` table.
 * A probe consists of SYNs, the pod's SYN-ACKs, and resets, but only its SYN can be recognized. So
 * the SYNs of real clients are recorded, and a SYN-ACK or reset from the `senders` is counted only
 * if it answers a recorded SYN.
 */
export function countingParts(
  counter: string,
  senders: readonly LocalPod[],
): Pick<Table, 'objects' | 'chains'> {
  const families = Object.values(SYNTAX);
  const sets = families.map(({ ip, type }) => {
    const key = `${type} . inet_service . ${type} . inet_service`;
    return `set handshakes_${ip} { type ${key}; flags dynamic, timeout; timeout 10s; size ${HANDSHAKES_MAX}; }`;
  });
  const addresses = senders.flatMap(({ ips }) => ips);
  const record = (['IPv4', 'IPv6'] as const).flatMap((family) => {
    const [{ ip }, pods] = [SYNTAX[family], setOf(addresses, family)];
    const key = `${ip} saddr . tcp sport . ${ip} daddr . tcp dport`;
    return pods ? `${ip} daddr ${pods} ${SYN} update @handshakes_${ip} { ${key} }` : [];
  });
  const skipProbeAnswers = families.flatMap(({ ip }) => {
    const key = `${ip} daddr . tcp dport . ${ip} saddr . tcp sport`;
    return [SYN_ACK, RESET].map((answer) => `${answer} ${key} != @handshakes_${ip} return`);
  });
  const chains: Chain[] = [
    { name: 'count_sent', rules: [...skipProbeAnswers, `counter name ${counter}`] },
    { name: 'count_received', rules: [UNLESS_PROBE, `${RESET} return`, `counter name ${counter}`] },
    // Record each SYN both before and after source NAT: at the pod's link, the answer still has the
    // translated address.
    ...[89, 111].map((priority) => ({
      name: `handshakes_${priority}`,
      hook: `postrouting priority ${priority}`,
      rules: [UNLESS_EXPIRED, UNLESS_PROBE, ...record],
    })),
  ];
  return { objects: [`counter ${counter} {}`, ...sets], chains };
}
