/** Reads the controller's Secret. Problems name the key and the remedy, and never quote a value. */

import { isIP } from 'node:net';
import { decodeBase64Text } from '../../../src/lib/decode-text.ts';
import { didYouMean } from '../../../src/lib/near-miss.ts';
import type { Secret } from '../../common/kinds.ts';
import { type Naming, ownerName, TYPE_TEMPLATE } from './registry.ts';
import type { ServerSettings } from './rfc2136/name-server.ts';
import { isDomainName, isHostname, normalName } from './rfc2136/names.ts';
import { TSIG_ALGORITHMS } from './rfc2136/tsig.ts';
import { parseTtl } from './sources/annotations.ts';

export type Settings = {
  readonly server: ServerSettings;
  /** The longest first. */
  readonly zones: readonly string[];
  readonly owner: string;
  readonly naming: Naming;
  readonly policy: (typeof POLICIES)[number];
  /** In seconds, for objects without the annotation. */
  readonly ttl: number;
};

const POLICIES = ['sync', 'upsert-only', 'create-only'] as const;
const ZONES_MAX = 100;
const AFFIX = `use letters, digits, "-", "_", "." and ${TYPE_TEMPLATE}`;

/** The keys of the Secret, each with the remedy for a bad value. */
const REMEDIES = {
  server: 'set the primary server as host, host:port or [IPv6 address]:port',
  zones: `list 1 to ${ZONES_MAX} zones, such as example.com, separated by commas`,
  'tsig-key-name': 'set the name of the key as the server knows it',
  'tsig-secret': 'set the secret of the key in base64, as tsig-keygen prints it',
  'tsig-algorithm': `use one of ${TSIG_ALGORITHMS.join(', ')}`,
  'owner-id': 'use up to 128 ASCII characters without spaces, commas, quotes, "\\" and "="',
  'txt-prefix': AFFIX,
  'txt-suffix': `${AFFIX}, and do not set txt-prefix too`,
  'txt-wildcard-replacement': 'use one label of letters, digits, "-" and "_"',
  policy: `use one of ${POLICIES.join(', ')}`,
  ttl: 'use seconds or a duration such as 5m, at least 1 s',
} as const;

type Key = keyof typeof REMEDIES;

/** The settings, or every problem. `defaultOwner` applies without the key owner-id. */
export function parseSettings(
  { data = {} }: Secret,
  defaultOwner: string,
): Settings | { readonly problems: readonly string[] } {
  const text = (key: Key) => decodeBase64Text(data[key]).trim();
  const address = parseServer(text('server'));
  const zones = [
    ...new Set(
      text('zones')
        .split(/[\s,]+/)
        .filter(Boolean)
        .map(normalName),
    ),
  ];
  const key = {
    name: normalName(text('tsig-key-name')),
    algorithm: normalName(text('tsig-algorithm')) || 'hmac-sha256',
    secret: Buffer.from(text('tsig-secret'), 'base64'),
  };
  const owner = text('owner-id') || defaultOwner;
  const prefix = text('txt-prefix').toLowerCase();
  const suffix = text('txt-suffix').toLowerCase();
  const wildcardReplacement = text('txt-wildcard-replacement').toLowerCase();
  const policy = POLICIES.find((one) => one === (text('policy') || 'sync'));
  const ttl = parseTtl(text('ttl') || '300');
  const isAffix = (affix: Partial<Naming>) =>
    isDomainName(ownerName({ prefix: '', suffix: '', wildcardReplacement, ...affix }, 'x.y', 'A'));

  const isValid: Record<Key, boolean> = {
    server: address !== undefined,
    zones: zones.length > 0 && zones.length <= ZONES_MAX && zones.every(isHostname),
    'tsig-key-name': isDomainName(key.name),
    'tsig-secret': key.secret.length > 0 && /^[A-Za-z\d+/]+={0,2}$/.test(text('tsig-secret')),
    'tsig-algorithm': TSIG_ALGORITHMS.includes(key.algorithm),
    'owner-id': /^[!-~]{1,128}$/.test(owner) && !/[,="\\]/.test(owner),
    'txt-prefix': isAffix({ prefix }),
    'txt-suffix': isAffix({ suffix }) && (prefix === '' || suffix === ''),
    'txt-wildcard-replacement': /^[\w-]{0,63}$/.test(wildcardReplacement),
    policy: policy !== undefined,
    ttl: Boolean(ttl),
  };
  const keys = Object.keys(REMEDIES) as Key[];
  const problems = [
    ...keys
      .filter((one) => !isValid[one])
      .map((one) => `The key ${one} is ${text(one) ? 'invalid' : 'missing'}: ${REMEDIES[one]}`),
    // With a misspelt owner-id or policy, the default would delete or disown records.
    ...Object.keys(data)
      .filter((one) => !Object.hasOwn(REMEDIES, one))
      .map(
        (one) => `The key ${one} is unknown${didYouMean(one, keys)}: use only ${keys.join(', ')}`,
      ),
  ];
  if (problems.length > 0 || !address || !policy || !ttl) return { problems };
  zones.sort((a, b) => b.length - a.length);
  const naming = { prefix, suffix, wildcardReplacement };
  return { server: { ...address, key }, zones, owner, naming, policy, ttl };
}

function parseServer(text: string): { host: string; port: number } | undefined {
  if (isIP(text)) return { host: text, port: 53 };
  const [, bracketed, plain, port = '53'] = /^(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(text) ?? [];
  const host = bracketed ?? plain ?? '';
  const isValid = (isIP(host) || isHostname(normalName(host))) && +port > 0 && +port < 65_536;
  return isValid ? { host, port: +port } : undefined;
}
