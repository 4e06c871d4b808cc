/** Reads an issuer together with its Secrets. Faults never quote a Secret's value. Pure. */

import { createPrivateKey, createPublicKey, hash, X509Certificate } from 'node:crypto';
import type { ServerSettings } from '../../../../../agents/cluster/common/rfc2136/name-server.ts';
import { isWithin } from '../../../../../agents/cluster/common/rfc2136/names.ts';
import {
  readServerKeys,
  SERVER_REMEDIES,
  type ServerKey,
} from '../../../../../agents/cluster/common/rfc2136/server-keys.ts';
import type { Secret } from '../../../../../agents/common/kinds.ts';
import { authoritiesOf, certificateOf } from '../../../../../agents/common/routing/references.ts';
import type { Informer } from '../../../../client/types.ts';
import { withoutLineBreaks } from '../../../../lib/base64.ts';
import type { KeyPair } from '../../../../lib/x509.ts';
import type { AcmeSpec, CertificateIssuer } from '../../kinds/certificate-issuer.ts';
import { Fault } from './faults.ts';
import { digestOf, textOf } from './tls-secret.ts';

export type DnsSetup = { readonly server: ServerSettings; readonly zones: readonly string[] };

export type AcmeSetup = {
  readonly kind: 'acme';
  /**
   * Identifies who signs: the ACME server's URL. A certificate that was issued under another
   * identity is replaced at once.
   */
  readonly identity: string;
  readonly spec: AcmeSpec;
  readonly keyPem: string;
  /** The thumbprint of the account's key (RFC 7638). */
  readonly thumbprint: string;
  readonly binding: { readonly kid: string; readonly hmacKey: string } | undefined;
  readonly dns: DnsSetup | undefined;
  /** Changes when the account has to be registered again. */
  readonly digest: string;
  /** The account's URL, once the account is registered with these settings. */
  readonly account: string | undefined;
};

export type IssuerSetup =
  | AcmeSetup
  | { readonly kind: 'ca'; readonly identity: string; readonly authority: KeyPair };

type Secrets = Pick<Informer<Secret>, 'get'>;

/** The namespace of all Secrets that issuers use. */
export const SECRETS_NAMESPACE = 'kube-system';

/** The Secret with the issuer's key. It outlives the issuer, since clients may trust that key. */
export function keySecretOf({ metadata, spec }: CertificateIssuer): {
  namespace: string;
  name: string;
} {
  return {
    namespace: SECRETS_NAMESPACE,
    name: `skein-${spec.acme ? 'acme' : 'ca'}-${metadata.name}`,
  };
}

/** The names of all Secrets that `readSetup` reads. */
export function secretNamesOf(issuer: CertificateIssuer): string[] {
  const { dns01, externalAccountBinding } = issuer.spec.acme ?? {};
  return [
    keySecretOf(issuer).name,
    dns01?.secretName ?? [],
    externalAccountBinding?.secretName ?? [],
  ].flat();
}

/** The setup, or the first fault of the settings. */
export function readSetup(issuer: CertificateIssuer, secrets: Secrets): IssuerSetup | Fault {
  const find = (name: string) => secrets.get({ namespace: SECRETS_NAMESPACE, name });
  const missing = secretNamesOf(issuer).find((name) => !find(name));
  if (missing) return invalid(missing, 'does not exist; create it');
  const { acme: spec } = issuer.spec;
  const { name } = keySecretOf(issuer);
  const own = find(name) as Secret;
  if (spec === undefined) return readAuthority(own);

  const keyPem = textOf(own, 'tls.key');
  const thumbprint = thumbprintOf(keyPem);
  if (!thumbprint)
    return invalid(
      name,
      'has no ECDSA or RSA key in tls.key; restore it, or delete it for a new account',
    );
  const { server, email, caBundle, dns01, externalAccountBinding: external } = spec;
  const bundle = caBundle && authoritiesOf(caBundle);
  if (bundle && 'problem' in bundle)
    return new Fault('InvalidSettings', `spec.acme.caBundle ${bundle.problem}; correct it`);
  const binding = external && {
    kid: external.keyID,
    hmacKey: withoutLineBreaks(textOf(find(external.secretName), 'hmac-key')),
  };
  if (external && !/^[\w+/-]+={0,2}$/.test(binding?.hmacKey ?? ''))
    return invalid(external.secretName, 'needs the key hmac-key, in base64 as the CA has given it');
  const dns = dns01 && readDns(find(dns01.secretName) as Secret);
  if (dns instanceof Fault) return dns;
  const digest = digestOf(server, email, caBundle, binding, keyPem);
  const account = issuer.status?.settingsDigest === digest ? issuer.status.account : undefined;
  return {
    kind: 'acme',
    identity: server,
    spec,
    keyPem,
    thumbprint,
    binding,
    dns,
    digest,
    account,
  };
}

/** The zone in which a host is proven by DNS-01; undefined if it is proven by HTTP-01. */
export function zoneOf({ dns }: Pick<AcmeSetup, 'dns'>, host: string): string | undefined {
  return dns?.zones.find((zone) => isWithin(recordNameOf(host), zone));
}

/** The name of a host's TXT records (RFC 8555, 8.4). */
export const recordNameOf = (host: string): string =>
  `_acme-challenge.${host.replace(/^\*\./, '')}`;

function readAuthority(secret: Secret): IssuerSetup | Fault {
  const parsed = certificateOf(secret);
  const root = 'problem' in parsed ? undefined : new X509Certificate(parsed.pem);
  if (!root?.ca || root.publicKey.asymmetricKeyDetails?.namedCurve !== 'prime256v1')
    return invalid(
      secret.metadata.name,
      'holds no CA with its P-256 key; restore it, or delete it for a new CA',
    );
  const key = createPrivateKey(textOf(secret, 'tls.key')).export({ type: 'pkcs8', format: 'pem' });
  const authority = { certificatePem: root.toString(), keyPem: key.toString() };
  return { kind: 'ca', identity: `cluster CA ${digestOf(authority.certificatePem)}`, authority };
}

/**
 * Reads the DNS-01 settings. Unknown keys are allowed, so that an issuer can share the Secret that
 * configures external DNS.
 */
function readDns(secret: Secret): DnsSetup | Fault {
  const { server, zones, validity } = readServerKeys((key) => textOf(secret, key));
  const bad = (Object.keys(validity) as ServerKey[]).filter((key) => !validity[key]);
  if (server && bad.length === 0) return { server, zones };
  return invalid(
    secret.metadata.name,
    bad.map((key) => `has no valid ${key}; ${SERVER_REMEDIES[key]}`).join('. It '),
  );
}

function thumbprintOf(keyPem: string): string | undefined {
  try {
    const { crv, e, kty, n, x, y } = createPublicKey(createPrivateKey(keyPem)).export({
      format: 'jwk',
    });
    return kty === 'OKP'
      ? undefined
      : hash('sha256', JSON.stringify({ crv, e, kty, n, x, y }), 'base64url');
  } catch {
    return undefined;
  }
}

const invalid = (name: string, problem: string): Fault =>
  new Fault('InvalidSettings', `Secret ${SECRETS_NAMESPACE}/${name} ${problem}`);
