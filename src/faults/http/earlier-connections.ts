/** Makes the clients of connections from before a fault open new ones, which reach the proxy. */

import { familyOf, parseIp, unmappedIp } from '../../lib/ip.ts';
import { type PodNetwork, runInPod, WHILE_LEASED } from '../proxy/pod-proxies.ts';

export type EarlierOptions = {
  /** The table that has `earlierRules`. */
  readonly table: string;
  readonly port: number;
  /** The proxy's user, whose connections are not earlier ones. */
  readonly uid: number;
  /** Connections from ports up to this one are those of proxies. */
  readonly proxyPortMax: number;
};

/** The end of a connection that is in the pod. */
type Side = 'server' | 'client';

/** `address` and `port` are the client's. */
type Established = {
  readonly address: string;
  readonly port: number;
  readonly uid: number;
  /** The server has spoken last, and nothing is on its way. */
  readonly isQuiet: boolean;
};

/** The words of `ss` for the server's port and for the client's address. */
const FILTERS = { server: ['sport', 'dst'], client: ['dport', 'src'] } as const;
const SETS = { IPv4: 'earlier4', IPv6: 'earlier6' } as const;
/** The first four bytes of a request. */
const METHODS = ['GET ', 'HEAD', 'POST', 'PUT ', 'PATC', 'DELE', 'OPTI'];
/** The usual lengths of a TCP header in words: without options, and with timestamps. */
const HEADER_WORDS = [5, 8];
const QUIET_MS = 20;
/** The filter of `ss` is limited in length. */
const CLOSED_AT_ONCE = 100;

/** Sets, and a chain `earlier` for the port's packets that resets at the start of a request. */
export function earlierRules(): string {
  const starts = METHODS.map((method) => `0x${Buffer.from(method).toString('hex')}`).join(', ');
  const resets = HEADER_WORDS.map(
    (words) => `tcp doff ${words} @th,${32 * words},32 { ${starts} } reject with tcp reset`,
  );
  const clients = { [SETS.IPv4]: 'ip saddr . tcp sport', [SETS.IPv6]: 'ip6 saddr . tcp sport' };
  const rules = Object.entries(clients).flatMap(([set, client]) => [
    // A new connection may have the port of an earlier one.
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

/** Puts the connections to the port that enter or leave the pod into the sets, and closes quiet ones. */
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
    // Only now can no request pass on a connection that is found quiet.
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
  // A socket that the proxy has not yet accepted may have no user.
  const proxied = new Set(
    (await list('server')).filter((one) => one.uid === uid || one.uid === 0).map(clientOf),
  );
  return outgoing.filter((one) => one.uid !== uid && !proxied.has(clientOf(one)));
}

const clientOf = ({ address, port }: Established): string => `[${address}]:${port}`;

function isLocal({ ips }: PodNetwork, address: string): boolean {
  return ips.includes(address) || address === '::1' || address.startsWith('127.');
}

/** Reads the lines of `ss -HOtnie`. It leaves out a number that is 0. */
export function parseSockets(text: string, side: Side = 'server'): Established[] {
  return text.split('\n').flatMap((line) => {
    const [state, unread, unsent, local = '', peer = ''] = line.trim().split(/\s+/);
    const [, host = '', port] = /^\[?(.*?)\]?:(\d+)$/.exec(side === 'server' ? peer : local) ?? [];
    if ((state !== 'ESTAB' && state !== 'SYN-RECV') || parseIp(host) === undefined) return [];
    const number = (name: string) => Number(new RegExp(` ${name}:(\\d+)`).exec(line)?.[1] ?? 0);
    const sent = { agoMs: number('lastsnd'), segments: number('data_segs_out') };
    const received = { agoMs: number('lastrcv'), segments: number('data_segs_in') };
    const [answers, requests] = side === 'server' ? [sent, received] : [received, sent];
    // The times are in ticks of the kernel. Within one, a request without an answer is a segment more.
    const hasAnswered =
      answers.agoMs === requests.agoMs
        ? answers.segments >= requests.segments
        : answers.agoMs < requests.agoMs;
    const isEmpty = unread === '0' && unsent === '0';
    const isQuiet = isEmpty && answers.agoMs >= QUIET_MS && hasAnswered;
    return [{ address: unmappedIp(host), port: Number(port), uid: number('uid'), isQuiet }];
  });
}
