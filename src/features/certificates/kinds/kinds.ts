/** CertificateIssuer and TLSCertificate. `definitions.ts` describes their fields. */

import type { Condition } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';

export type AcmeSpec = {
  readonly server: string;
  readonly email?: string;
  readonly caBundle?: string;
  readonly externalAccountBinding?: { readonly keyID: string; readonly secretName: string };
  readonly dns01?: { readonly secretName: string; readonly propagationSeconds: number };
  readonly weeklyCertificatesPerNamespace: number;
};

/** A time in which the server is asked nothing, and why. */
export type Pause = {
  readonly since: string;
  readonly until: string;
  readonly reason: string;
  readonly message: string;
};

/** By namespace. */
export type Budgets = Readonly<Record<string, { readonly spent: number; readonly since: string }>>;

export type IssuerStatus = {
  readonly conditions?: readonly Condition[];
  readonly caCertificate?: string | undefined;
  readonly account?: string | undefined;
  readonly settingsDigest?: string | undefined;
  readonly errors?: number | undefined;
  readonly pause?: Pause | undefined;
  readonly budgets?: Budgets | undefined;
};

export type CertificateIssuer = KubeObject & {
  readonly spec: {
    readonly acme?: AcmeSpec;
    readonly clusterCA?: object;
    readonly domains?: readonly string[];
    readonly namespaces?: readonly string[];
  };
  readonly status?: IssuerStatus;
};

/** The TXT record that proves a host, which has no `*.`. */
export type ChallengeRecord = { readonly host: string; readonly value: string };

export type OrderInFlight = {
  readonly url: string;
  readonly startedAt: string;
  readonly records?: readonly ChallengeRecord[];
  readonly isPublished?: boolean;
};

export type CertificateStatus = {
  readonly conditions?: readonly Condition[];
  readonly notAfter?: string | undefined;
  readonly renewAt?: string | undefined;
  readonly certificateDigest?: string | undefined;
  readonly requestDigest?: string | undefined;
  readonly isCounted?: boolean | undefined;
  readonly http01?: { readonly thumbprint: string; readonly hosts: readonly string[] } | undefined;
  readonly order?: OrderInFlight | undefined;
  readonly failedOrders?: number | undefined;
  readonly lastFailure?: Pick<Pause, 'reason' | 'message'> | undefined;
  readonly errors?: number | undefined;
  readonly pause?: Pause | undefined;
};

/** It has the namespace and name of its Secret. */
export type TlsCertificate = KubeObject & {
  readonly spec: { readonly issuer: string; readonly hosts: readonly string[] };
  readonly status?: CertificateStatus;
};

export const CERTIFICATE_ISSUERS = 'certificateissuers.skein.io';
export const TLS_CERTIFICATES = 'tlscertificates.skein.io';
/** With the value `true` it asks the issuer `default`. */
export const TLS_ACME_ANNOTATION = 'kubernetes.io/tls-acme';
/** Asks the issuer that it names. */
export const ISSUER_ANNOTATION = 'skein.io/certificate-issuer';
/** Of one certificate, as at Let's Encrypt. */
export const HOSTS_MAX = 100;

/** The name of the issuer that an Ingress, Gateway or ListenerSet asks for its certificates. */
export function issuerAskedBy({ metadata: { annotations = {} } }: KubeObject): string | undefined {
  return (
    annotations[ISSUER_ANNOTATION] ||
    (annotations[TLS_ACME_ANNOTATION] === 'true' ? 'default' : undefined)
  );
}
