/**
 * Parsers of settings: from a text or YAML value to the setting's value, or an Error with the
 * expected format.
 */

import { isIP, isIPv6 } from 'node:net';
import { multiaddr } from '@multiformats/multiaddr';
import { parseDurationMs } from '../lib/duration.ts';
import { cidrContains, familyOf, unmappedIp } from '../lib/ip.ts';
import { booleanOf } from '../lib/read-yaml.ts';

/** The values that a table of settings yields, by their keys. */
export type ConfigOf<Table extends Record<string, { read(value: unknown): unknown }>> = {
  readonly [Key in keyof Table]: Readonly<ReturnType<Table[Key]['read']>>;
};

/** The default of a setting, for the node and the help. An empty one is shown as "none". */
export const byDefault = (value: string | number | boolean | readonly string[]) => ({
  shownDefault: String(value) || 'none',
  fallback: () => value,
});

export const expected = (what: string): never => {
  throw new Error(`expected ${what}`);
};
export const text = (value: unknown): string =>
  typeof value === 'string' && value !== '' ? value : expected('a non-empty text');
export const path = (value: unknown): string =>
  text(value).startsWith('/') ? text(value) : expected('an absolute path');
/**
 * Wraps a parser to accept the empty string too, which stands for "none" or for a default that
 * depends on other settings.
 */
export const orEmpty =
  (read: (value: unknown) => string) =>
  (value: unknown): string =>
    value === '' ? '' : read(value);

/** A path, or a `unix://` URL as in DOCKER_HOST. */
export const localSocket = (value: unknown): string =>
  /^(?:unix:\/\/)?(\/.*)$/.exec(text(value))?.[1] ??
  expected("the absolute path of a socket: a remote daemon cannot run this node's pods");
/**
 * Parses an IP address into canonical form. A zone (`%eth0`) is refused, since it means nothing on
 * another machine.
 */
export const ipAddress = (value: unknown): string =>
  isIP(text(value)) !== 0 && !text(value).includes('%')
    ? unmappedIp(text(value))
    : expected('an IPv4 or IPv6 address');
const UNREACHABLE = ['0.0.0.0/32', '224.0.0.0/4', '::/128', 'fe80::/10', 'ff00::/8'];
const reachable = (value: unknown): string =>
  UNREACHABLE.some((cidr) => cidrContains(cidr, ipAddress(value)))
    ? expected('an address that other nodes can reach')
    : ipAddress(value);
/** One address, or one of each family. */
export const reachableAddresses = (value: unknown): [string, ...string[]] => {
  const addresses = atLeastOne(list(2, reachable))(value) as [string, ...string[]];
  const isOneEach = new Set(addresses.map(familyOf)).size === addresses.length;
  return isOneEach ? addresses : expected('at most one IPv4 and one IPv6 address');
};
export const whole =
  (min: number, max: number) =>
  (value: unknown): number => {
    const number = typeof value === 'number' ? value : Number(text(value).trim() || Number.NaN);
    const fits = Number.isInteger(number) && number >= min && number <= max;
    return fits ? number : expected(`a whole number from ${min} to ${max}`);
  };
export const oneOf =
  <T extends string>(...choices: readonly T[]) =>
  (value: unknown): T =>
    choices.find((choice) => choice === text(value)) ?? expected(`one of ${choices.join(', ')}`);
/** Takes only Go's syntax, because a node shows such settings in its KubeletConfiguration. */
export const duration = (value: unknown): string =>
  (parseDurationMs(text(value), 'go') ?? -1) < 0
    ? expected('a duration like 5m or 1m30s')
    : text(value);
/** Parses a boolean. Also accepts the words of YAML 1.1: yes, no, on and off. */
export const trueOrFalse = (value: unknown): boolean =>
  booleanOf(value) ?? expected('one of true, false');
export const onOrOff = (value: unknown): 'on' | 'off' =>
  (booleanOf(value) ?? expected('one of on, off')) ? 'on' : 'off';
/** A YAML list, or a text with commas. */
export const list =
  <T>(max: number, item: (value: unknown) => T) =>
  (value: unknown): T[] => {
    const items: unknown[] = Array.isArray(value)
      ? value
      : text(value)
          .split(',')
          .map((part) => part.trim());
    return items.length > max ? expected(`at most ${max} values`) : items.map(item);
  };
export const atLeastOne =
  <T>(read: (value: unknown) => T[]) =>
  (value: unknown): T[] => {
    const items = read(value);
    return items.length > 0 ? items : expected('at least one value');
  };

/** The limit for the value of the label kubernetes.io/hostname. */
const CHARACTERS_MAX = 63;
const LABEL = '[a-z0-9]([a-z0-9-]*[a-z0-9])?';
const SUBDOMAIN = new RegExp(`^${LABEL}(\\.${LABEL})*$`);

/** The format of a valid name, for messages. */
export const NODE_NAME_RULE =
  '1 to 63 lower-case letters, digits, dashes and dots, each part beginning and ending with a letter or digit (RFC 1123)';

/** True for a valid name of a Node. */
export const isNodeName = (name: string): boolean =>
  name.length <= CHARACTERS_MAX && SUBDOMAIN.test(name);

const DEFAULT_PORT = 7946;
const DNS_NAME =
  /^[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?)*$/;
const WHAT = 'host, host:port (default 7946) or a multiaddr such as /ip4/10.0.0.5/tcp/7946';

/**
 * Addresses of members in settings: `10.0.0.5`, `node1.example:7946`, `[fd00::5]:7946`,
 * `/dns4/node1.example/tcp/7946`. Converts such an address to a multiaddr, without a peer id, which
 * the handshake reveals. Throws an Error with the expected format.
 */
export function readPeerAddress(value: unknown): string {
  if (typeof value !== 'string' || value === '') throw new Error(`expected ${WHAT}`);
  if (value.startsWith('/')) {
    try {
      return multiaddr(value)
        .toString()
        .replace(/\/p2p\/[^/]+$/, '');
    } catch (cause) {
      throw new Error(`expected ${WHAT}`, { cause });
    }
  }
  const { host, port = DEFAULT_PORT } = splitHostPort(value);
  const named = DNS_NAME.test(host) && !/^[\d.]+$/.test(host);
  const isAddress = isIP(host) !== 0 && !host.includes('%');
  if (!(isAddress || named) || port < 1 || port > 65_535) throw new Error(`expected ${WHAT}`);
  // `dns4` also finds IPv6 addresses, because the TCP transport passes the name to the resolver
  // unchanged.
  return named ? `/dns4/${host}/tcp/${port}` : tcpMultiaddr(unmappedIp(host), port);
}

/** Splits `host`, `host:port`, `fd00::1` or `[fd00::1]:port`; the host is empty if malformed. */
export function splitHostPort(value: string): { readonly host: string; readonly port?: number } {
  if (isIPv6(value)) return { host: value };
  const [, bracketed, plain = '', port] =
    /^(?:\[(.*:.*)\]|([^:]+))(?::(\d{1,5}))?$/.exec(value) ?? [];
  return { host: bracketed ?? plain, ...(port === undefined ? {} : { port: Number(port) }) };
}

/** The multiaddr of a TCP port at an address of either family. */
export const tcpMultiaddr = (address: string, port: number): string =>
  `/ip${isIP(address)}/${address}/tcp/${port}`;
