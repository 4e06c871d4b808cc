/** Injects DNSChaos. */

import { createReadStream } from 'node:fs';
import { isIP } from 'node:net';
import { text } from 'node:stream/consumers';
import { SkeinError } from '../../../../lib/errors.ts';
import { familyOf, ofFamily } from '../../../../lib/ip.ts';
import { dnsPlan } from '../../faults/dns/dns-plan.ts';
import type { DnsCounter } from '../../faults/dns/wrong-answer.ts';
import type { DnsChaosSpec } from '../../kinds/schemas/pod-faults.ts';
import { type ProxiedPod, withProxies } from './with-proxies.ts';

const COUNTERS: readonly DnsCounter[] = ['queriesFailed', 'queriesAnsweredWrongly'];
/** Only this much of resolv.conf is read, because the pod's containers can write to the file. */
const FILE_BYTES_MAX = 16 * 1024;
/** C libraries read at most this many name servers from resolv.conf. */
const SERVERS_MAX = 3;

export const dnsChaos = withProxies(COUNTERS, async ({ spec }, pod) => {
  const { action, patterns = [] } = spec.fault as DnsChaosSpec;
  return dnsPlan({ action, patterns }, await nameServersOf(pod));
});

/**
 * Returns the pod's name servers, limited to the IP families in which the pod has an address.
 * Rejects if there is none.
 */
async function nameServersOf({ resolvConfPath, ips }: ProxiedPod): Promise<string[]> {
  const file = resolvConfPath && createReadStream(resolvConfPath, { end: FILE_BYTES_MAX });
  const lines = (file ? await text(file) : '').matchAll(/^nameserver[ \t]+([\da-f.:]+)(?=\s|$)/gim);
  const servers = [...lines]
    .map(([, address = '']) => address)
    .filter((address) => isIP(address) && ofFamily(ips, familyOf(address)));
  if (servers.length > 0) return [...new Set(servers)].slice(0, SERVERS_MAX);
  const message =
    'the pod has no name server in /etc/resolv.conf: check its dnsPolicy and dnsConfig';
  throw new SkeinError('config-invalid', message);
}
