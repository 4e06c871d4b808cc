/** Reads the keys of a Secret that configure a primary DNS server, its zones and its TSIG key. */

import { isIP } from 'node:net';
import { withoutLineBreaks } from '../../../../src/lib/base64.ts';
import type { ServerSettings } from './name-server.ts';
import { isDomainName, isHostname, normalName } from './names.ts';
import { TSIG_ALGORITHMS } from './tsig.ts';

export type ServerKey = keyof typeof SERVER_REMEDIES;

type ServerKeys = {
  readonly server: ServerSettings | undefined;
  /** The zone names, longest first. */
  readonly zones: readonly string[];
  readonly validity: Readonly<Record<ServerKey, boolean>>;
};

const ZONES_MAX = 100;

/** Each key with the remedy for a bad value. */
export const SERVER_REMEDIES = {
  server: 'set the primary server as host, host:port or [IPv6 address]:port',
  zones: `list 1 to ${ZONES_MAX} zones, such as example.com, separated by commas`,
  'tsig-key-name': 'set the name of the key as the server knows it',
  'tsig-secret': 'set the secret of the key in base64, as tsig-keygen prints it',
  'tsig-algorithm': `use one of ${TSIG_ALGORITHMS.join(', ')}`,
} as const;

/**
 * Parses the Secret's values. `text` returns a key's trimmed value, or '' if the key is missing.
 * The result is usable only if every entry of `validity` is true.
 */
export function readServerKeys(text: (key: ServerKey) => string): ServerKeys {
  const address = parseServer(text('server'));
  const zones = [
    ...new Set(
      text('zones')
        .split(/[\s,]+/)
        .filter(Boolean)
        .map(normalName),
    ),
  ];
  const secret = withoutLineBreaks(text('tsig-secret'));
  const key = {
    name: normalName(text('tsig-key-name')),
    algorithm: normalName(text('tsig-algorithm')) || 'hmac-sha256',
    secret: Buffer.from(secret, 'base64'),
  };
  const validity = {
    server: address !== undefined,
    zones: zones.length > 0 && zones.length <= ZONES_MAX && zones.every(isHostname),
    'tsig-key-name': isDomainName(key.name),
    'tsig-secret': key.secret.length > 0 && /^[A-Za-z\d+/]+={0,2}$/.test(secret),
    'tsig-algorithm': TSIG_ALGORITHMS.includes(key.algorithm),
  };
  zones.sort((a, b) => b.length - a.length);
  return { server: address && { ...address, key }, zones, validity };
}

function parseServer(text: string): { host: string; port: number } | undefined {
  if (isIP(text)) return { host: text, port: 53 };
  const [, bracketed, plain, port = '53'] = /^(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(text) ?? [];
  const host = bracketed ?? plain ?? '';
  const isValid = (isIP(host) || isHostname(normalName(host))) && +port > 0 && +port < 65_536;
  return isValid ? { host, port: +port } : undefined;
}
