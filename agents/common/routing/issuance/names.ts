/** How an object asks for a certificate, and the kind in which the proxies find its challenges. */

import { kindNamed } from '../../../../src/client/kind-named.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';

/** The feature `certificates` declares the kind. Without that feature it has no objects. */
export const TLS_CERTIFICATE_KIND = kindNamed('tlscertificates.skein.io');
/** With the value `true` it asks the issuer `default`. */
export const TLS_ACME_ANNOTATION = 'kubernetes.io/tls-acme';
/** Asks the issuer that it names. */
export const ISSUER_ANNOTATION = 'skein.io/certificate-issuer';

/** ACME servers connect to no other port. */
export const CHALLENGE_PORT = 80;

/** The name of the issuer that an Ingress, Gateway or ListenerSet asks for its certificates. */
export function issuerAskedBy({ metadata: { annotations = {} } }: KubeObject): string | undefined {
  return (
    annotations[ISSUER_ANNOTATION] ||
    (annotations[TLS_ACME_ANNOTATION] === 'true' ? 'default' : undefined)
  );
}
