/**
 * Ends the connections that were opened before a fault began, so that their clients open new
 * connections, which go through the proxy.
 */

import { familyOf, parseIp, unmappedIp } from '../../../../lib/ip.ts';
import { type PodNetwork, runInPod, WHILE_LEASED } from '../proxy/pod-proxies.ts';

export type EarlierOptions = {
  /** The nftables table that contains `earlierRules`. */
  readonly table: string;
  readonly port: number;
  /** The proxy's user id. Its connections are left alone. */
  readonly uid: number;
  /** Connections from source ports up to this one belong to proxies, and are left alone. */
  readonly proxyPortMax: number;
};

/** Which end of a connection is in the pod. */
type Side = 'server' | 'client';

/** `address` and `port` are the client's. */
type Established = {
  readonly address: string;
  readonly port: number;
  readonly uid: number;
  /** True if the server sent last, and no data is queued in either direction. */
  readonly isQuiet: boolean;
};

/**
 * The filter keywords of `ss` for the server's port and the client's address, by the pod's side.
 */
const FILTERS = { server: ['sport', 'dst'], client: ['dport', 'src'] } as const;
const SETS = { IPv4: 'earlier4', IPv6: 'earlier6' } as const;
/** The first four bytes of a request. */
const METHODS = ['GET ', 'HEAD', 'POST', 'PUT ', 'PATC', 'DELE', 'OPTI'];
/** The usual lengths of a TCP header in words: without options, and with timestamps. */
const HEADER_WORDS = [5, 8];
const QUIET_MS = 20;
/** The most connections that one `ss` command closes, since the length of its filter is limited. */
const CLOSED_AT_ONCE = 100;

/**
 * Returns the sets of earlier connections, and the chain `earlier`. Given the packets for the
 * fault's port, the chain resets a connection in those sets when a request starts on it.
 */
export function earlierRules(): string {
  const starts = METHODS.map((method) => `0x${Buffer.from(method).toString('hex')}`).join(', ');
  const resets = HEADER_WORDS.map(
    (words) => `tcp doff ${words} @th,${32 * words},32 { ${starts} } reject with tcp reset`,
  );
  const clients = { [SETS.IPv4]: 'ip saddr . tcp sport', [SETS.IPv6]: 'ip6 saddr . tcp sport' };
  const rules = Object.entries(clients).flatMap(([set, client]) => [
    // A new connection may reuse the source port of an earlier one, so a SYN removes the entry.
    `tcp flags syn / syn,ack delete @${set} { ${client} }`,
    ...resets.map((reset) => `${WHILE_LEASED} ${client} @${set} ${reset}`),
  ]);
  return `
    set ${SETS.IPv4} { type ipv4_addr . inet_service; flags dynamic; size 1000000; }
    set ${SETS.IPv6} { type ipv6_addr . inet_service; flags dynamic; size 1000000; }
    chain earlier {
      ${rules.join('\n')}
    }`;
}

/**
 * Adds the pod's incoming and outgoing connections to the port to the sets of `earlierRules`, and
 * closes those that are quiet.
 */
export async function endEarlierConnections(
  pod: PodNetwork,
  options: EarlierOptions,
): Promise<void> {
  for (const side of ['server', 'client'] as const) {
    const earlier = await listEarlier(pod, side, options);
    if (earlier.length === 0) continue;
    const elements = earlier.map(
      ({ address, port }) =>
        `add element ${options.table} ${SETS[familyOf(address)]} { ${address} . ${port} }\n`,
    );
    await runInPod(pod, ['nft', '-f', '-'], elements.join(''));
    // List the connections again now that they are in the sets. From here on, no request can slip
    // through on a connection between finding it quiet and closing it.
    const keys = new Set(earlier.map(clientOf));
    const quiet = (await listEarlier(pod, side, options)).filter(
      (one) => one.isQuiet && keys.has(clientOf(one)),
    );
    const [serverPort, client] = FILTERS[side];
    for (let first = 0; first < quiet.length; first += CLOSED_AT_ONCE) {
      const clients = quiet
        .slice(first, first + CLOSED_AT_ONCE)
        .map((one) => `${client} ${clientOf(one)}`);
      const filter = `${serverPort} = :${options.port} and ( ${clients.join(' or ')} )`;
      await runInPod(pod, ['ss', '-HKtn', filter]);
    }
  }
}

async function listEarlier(
  pod: PodNetwork,
  side: Side,
  { port, uid, proxyPortMax }: EarlierOptions,
): Promise<Established[]> {
  const list = async (end: Side, ...filters: string[]) => {
    const filter = [`${FILTERS[end][0]} = :${port}`, ...filters].join(' and ');
    return parseSockets(await runInPod(pod, ['ss', '-HOtnie', 'state', 'connected', filter]), end);
  };
  if (side === 'server') {
    return (await list(side)).filter(
      (one) => one.uid !== uid && one.port > proxyPortMax && !isLocal(pod, one.address),
    );
  }
  const own = ['127.0.0.0/8', ...['::1', ...pod.ips].map((ip) => `[${ip}]`)];
  const outgoing = await list(side, ...own.map((address) => `not dst ${address}`));
  // Find the connections that already go to the proxy. A socket that the proxy has not yet accepted
  // may have no user (uid 0).
  const proxied = new Set(
    (await list('server')).filter((one) => one.uid === uid || one.uid === 0).map(clientOf),
  );
  return outgoing.filter((one) => one.uid !== uid && !proxied.has(clientOf(one)));
}

const clientOf = ({ address, port }: Established): string => `[${address}]:${port}`;

function isLocal({ ips }: PodNetwork, address: string): boolean {
  return ips.includes(address) || address === '::1' || address.startsWith('127.');
}

/** Parses the output of `ss -HOtnie`, which omits fields whose value is 0. */
export function parseSockets(text: string, side: Side = 'server'): Established[] {
  return text.split('\n').flatMap((line) => {
    const [state, unread, unsent, local = '', peer = ''] = line.trim().split(/\s+/);
    const [, host = '', port] = /^\[?(.*?)\]?:(\d+)$/.exec(side === 'server' ? peer : local) ?? [];
    if ((state !== 'ESTAB' && state !== 'SYN-RECV') || parseIp(host) === undefined) return [];
    const number = (name: string) => Number(new RegExp(` ${name}:(\\d+)`).exec(line)?.[1] ?? 0);
    const sent = { agoMs: number('lastsnd'), segments: number('data_segs_out') };
    const received = { agoMs: number('lastrcv'), segments: number('data_segs_in') };
    const [answers, requests] = side === 'server' ? [sent, received] : [received, sent];
    // The times have the resolution of a kernel tick. If both fall into the same tick, compare the
    // segment counts: an unanswered request adds one segment on the requests' side.
    const hasAnswered =
      answers.agoMs === requests.agoMs
        ? answers.segments >= requests.segments
        : answers.agoMs < requests.agoMs;
    const isEmpty = unread === '0' && unsent === '0';
    const isQuiet = isEmpty && answers.agoMs >= QUIET_MS && hasAnswered;
    return [{ address: unmappedIp(host), port: Number(port), uid: number('uid'), isQuiet }];
  });
}
