/** Reads the controller's Secret. Problems name the key and the remedy, and never quote a value. */

import { decodeBase64Text } from '../../../src/lib/decode-text.ts';
import { didYouMean } from '../../../src/lib/near-miss.ts';
import type { Secret } from '../../common/kinds.ts';
import type { ServerSettings } from '../common/rfc2136/name-server.ts';
import { isDomainName } from '../common/rfc2136/names.ts';
import { readServerKeys, SERVER_REMEDIES } from '../common/rfc2136/server-keys.ts';
import { type Naming, ownerName, TYPE_TEMPLATE } from './registry.ts';
import { parseTtl } from './sources/annotations.ts';

export type Settings = {
  readonly server: ServerSettings;
  /** The zone names, longest first. */
  readonly zones: readonly string[];
  readonly owner: string;
  readonly naming: Naming;
  readonly policy: (typeof POLICIES)[number];
  /** In seconds, for objects without the annotation. */
  readonly ttl: number;
};

const POLICIES = ['sync', 'upsert-only', 'create-only'] as const;
const AFFIX = `use letters, digits, "-", "_", "." and ${TYPE_TEMPLATE}`;

/** The keys of the Secret, each with the remedy for a bad value. */
const REMEDIES = {
  ...SERVER_REMEDIES,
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
  const { server, zones, validity } = readServerKeys(text);
  const owner = text('owner-id') || defaultOwner;
  const prefix = text('txt-prefix').toLowerCase();
  const suffix = text('txt-suffix').toLowerCase();
  const wildcardReplacement = text('txt-wildcard-replacement').toLowerCase();
  const policy = POLICIES.find((one) => one === (text('policy') || 'sync'));
  const ttl = parseTtl(text('ttl') || '300');
  const isAffix = (affix: Partial<Naming>) =>
    isDomainName(ownerName({ prefix: '', suffix: '', wildcardReplacement, ...affix }, 'x.y', 'A'));

  const isValid: Record<Key, boolean> = {
    ...validity,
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
    // Reject unknown keys. If owner-id or policy were misspelt, its default would apply and could
    // delete or disown records.
    ...Object.keys(data)
      .filter((one) => !Object.hasOwn(REMEDIES, one))
      .map(
        (one) => `The key ${one} is unknown${didYouMean(one, keys)}: use only ${keys.join(', ')}`,
      ),
  ];
  if (problems.length > 0 || !server || !policy || !ttl) return { problems };
  const naming = { prefix, suffix, wildcardReplacement };
  return { server, zones, owner, naming, policy, ttl };
}
