/** Reads the Secrets that Ingresses name: certificates, authorities and password files. */

import { formatKey } from '../../../../src/client/keys.ts';
import type { ObjectKey } from '../../../../src/client/types.ts';
import { decodeBase64Text } from '../../../../src/lib/decode-text.ts';
import { isOneLine } from '../../../../src/lib/one-line.ts';
import type { Secret } from '../../kinds.ts';
import { cachedByVersion } from '../cache.ts';
import type { Certificate, ClientTrust } from '../model.ts';
import {
  authoritiesOf,
  certificateOf,
  clientTrustOf,
  revocationsOf,
  type Unfit,
} from '../references.ts';
import type { RoutingView } from '../translation.ts';

type Users = { readonly users: readonly (readonly [name: string, hash: string])[] };

/** Each is absent if the Secret lacks its keys. */
type BackendKeys = {
  readonly authorities?: { readonly pem: string };
  readonly certificate?: Certificate;
};

const USERS_MAX = 1000;
const USER_CHARACTERS_MAX = 256;
/**
 * The hash schemes that the proxy verifies. bcrypt's cost and SHA-crypt's rounds are limited, since
 * expensive hashes would stall the proxy.
 */
const KNOWN_HASH =
  /^(\$(apr1|1)\$|\{(S?SHA|PLAIN)\}|\$2[aby]\$(0[4-9]|1[0-2])\$|\$[56]\$(?!rounds=(?!100000\$)\d{6})|[\w./]{13}$)/;

/** The `problem` of these functions is a whole sentence, which names the Secret. */
export function findCertificate(view: RoutingView, key: ObjectKey): Certificate | Unfit {
  return find(view, key, certificateOf);
}

/** The CAs in `ca.crt`, and the certificate in `tls.crt` and `tls.key`: at least one of the two. */
export function findBackendKeys(view: RoutingView, key: ObjectKey) {
  return find(view, key, parseBackendKeys);
}

/** The CAs in `ca.crt`, with the revocations in `ca.crl`. */
export function findClientTrust(view: RoutingView, key: ObjectKey) {
  return find(view, key, parseClientTrust);
}

/** The users of an htpasswd file in the key `auth`, or of one key for each user. */
export function findUsers(view: RoutingView, key: ObjectKey, form: 'auth-file' | 'auth-map') {
  return find(view, key, form === 'auth-file' ? parseUserFile : parseUserMap);
}

/** False for a hash that no password matches in the proxy. */
export function isKnownHash(hash: string): boolean {
  return KNOWN_HASH.test(hash);
}

function find<T extends object>(
  view: RoutingView,
  key: ObjectKey,
  parse: (secret: Secret) => T | Unfit,
): T | Unfit {
  const secret = view.get('Secret', key);
  const parsed = secret === undefined ? { problem: 'does not exist' } : parse(secret);
  return 'problem' in parsed ? { problem: `Secret ${formatKey(key)} ${parsed.problem}` } : parsed;
}

function parseAuthorities({ data }: Secret): { readonly pem: string } | Unfit {
  if (data?.['ca.crt'] === undefined) return { problem: 'has no key ca.crt' };
  const bundle = authoritiesOf(decodeBase64Text(data['ca.crt']));
  return 'problem' in bundle ? { problem: `has a ca.crt that ${bundle.problem}` } : bundle;
}

const parseBackendKeys = cachedByVersion((secret: Secret): BackendKeys | Unfit => {
  const certificate = secret.data?.['tls.key'] ? certificateOf(secret) : undefined;
  if (certificate && 'problem' in certificate) return certificate;
  const authorities =
    certificate && !secret.data?.['ca.crt'] ? undefined : parseAuthorities(secret);
  if (authorities && 'problem' in authorities) return authorities;
  return { ...(authorities && { authorities }), ...(certificate && { certificate }) };
});

const parseClientTrust = cachedByVersion((secret: Secret): ClientTrust | Unfit => {
  const authorities = parseAuthorities(secret);
  if ('problem' in authorities) return authorities;
  const lists = secret.data?.['ca.crl'];
  const revocations = lists ? revocationsOf(decodeBase64Text(lists)) : undefined;
  if (revocations && 'problem' in revocations)
    return { problem: `has a ca.crl that ${revocations.problem}` };
  return clientTrustOf({ ...authorities, ...revocations });
});

const parseUserFile = cachedByVersion(({ data }: Secret): Users | Unfit => {
  if (data?.['auth'] === undefined) return { problem: 'has no key "auth"' };
  const lines = decodeBase64Text(data['auth']).split('\n');
  return parseUsers(lines.map((line) => line.trim()).filter((line) => /^[^#]/.test(line)));
});

const parseUserMap = cachedByVersion(({ data = {} }: Secret) =>
  parseUsers(
    Object.entries(data).map(([name, hash]) => `${name}:${decodeBase64Text(hash).trim()}`),
  ),
);

/** Messages count entries and never quote them: events are read by more people than Secrets. */
function parseUsers(lines: readonly string[]): Users | Unfit {
  if (lines.length === 0 || lines.length > USERS_MAX)
    return { problem: `must hold 1 to ${USERS_MAX} users` };
  const users: [string, string][] = [];
  for (const line of lines) {
    const [name, hash] = line.split(':');
    if (!name || !hash || line.length > USER_CHARACTERS_MAX || !isOneLine(line))
      return {
        problem: `has no name and hash in entry ${users.length + 1}: write it with htpasswd`,
      };
    users.push([name, hash]);
  }
  return { users };
}
