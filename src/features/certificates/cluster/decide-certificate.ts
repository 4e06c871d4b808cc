/** Decides the hosts of a certificate, whether it is due, and its conditions. Pure. */

import { isWithin } from '../../../../agents/cluster/common/rfc2136/names.ts';
import { issuerAskedBy } from '../../../../agents/common/routing/issuance/names.ts';
import type { SecretRequest } from '../../../../agents/common/routing/issuance/secret-requests.ts';
import { wildcardOf } from '../../../../agents/common/routing/model.ts';
import { isoSeconds } from '../../../lib/iso-seconds.ts';
import type { CertificateIssuer } from '../kinds/certificate-issuer.ts';
import {
  type CertificateStatus,
  HOSTS_MAX,
  type TlsCertificate,
} from '../kinds/tls-certificate.ts';
import type { Note } from './common/faults.ts';
import { type IssuerSetup, zoneOf } from './common/issuer-setup.ts';
import type { StoredCertificate } from './common/tls-secret.ts';
import { type Verdict, verdictOf } from './common/tracked.ts';

type HostInputs = {
  readonly issuerName: string;
  readonly issuer: CertificateIssuer | undefined;
  readonly setup: IssuerSetup | undefined;
  /** The hosts that the certificate has had so far. */
  readonly granted: readonly string[];
};

/** This many transient errors in a row, about half a minute of backoff, leave Healthy True. */
const QUIET_ERRORS_MAX = 4;
/** While this share of a certificate's lifetime is left, a lost uplink is not reported as a fault. */
const AMPLE_SHARE = 0.25;
const TRANSIENT_REASONS = ['Ordering', 'WaitingForProxies', 'ServerUnreachable'];

/**
 * Returns the permitted hosts, sorted, and why the first refused host was refused. A refused host
 * does not keep the others from getting a certificate.
 */
export function decideHosts(
  requests: readonly SecretRequest[],
  inputs: HostInputs,
): { readonly hosts: string[]; readonly refusal: Note | undefined } {
  const hosts = new Set<string>();
  let refusal: Note | undefined;
  for (const request of requests) {
    for (const host of request.hosts) {
      if (hosts.has(host.name)) continue;
      const why =
        hosts.size < HOSTS_MAX
          ? whyRefused(request, host, inputs)
          : `a certificate has at most ${HOSTS_MAX} hosts; use another Secret`;
      if (why === undefined) hosts.add(host.name);
      else
        refusal ??= { reason: 'HostRefused', message: `${host.name} gets no certificate: ${why}` };
    }
  }
  return { hosts: [...hosts].sort(), refusal };
}

function whyRefused(
  { object, secret }: SecretRequest,
  { name, objection }: SecretRequest['hosts'][number],
  { issuerName, issuer, setup, granted }: HostInputs,
): string | undefined {
  if (issuerAskedBy(object) !== issuerName)
    return `an older object has the Secret filled by the issuer ${issuerName}; use another Secret`;
  if (objection && (objection.isBinding || !granted.includes(name))) return objection.message;
  const { namespaces, domains } = issuer?.spec ?? {};
  const title = `CertificateIssuer ${issuerName}`;
  if (namespaces?.includes(secret.namespace) === false)
    return `${title} is for other namespaces; add this one to its spec.namespaces`;
  if (domains?.some((domain) => isWithin(name, domain)) === false)
    return `${title} is for other domains; add this one to its spec.domains`;
  if (setup?.kind === 'acme' && name.startsWith('*') && !zoneOf(setup, name))
    return `a wildcard needs DNS-01; set spec.acme.dns01 of ${title}, with its zone`;
  return undefined;
}

/** The names to order. Let's Encrypt refuses a name beside the wildcard that covers it. */
export const namesToOrder = (hosts: readonly string[]): string[] =>
  hosts.filter((host) => host.startsWith('*') || !hosts.includes(wildcardOf(host)));

/** True if there is a certificate, and it is valid for all these hosts. */
export const covers = (
  stored: StoredCertificate | undefined,
  hosts: readonly string[],
): stored is StoredCertificate =>
  stored !== undefined &&
  hosts.every((host) => stored.names.includes(host) || stored.names.includes(wildcardOf(host)));

/** The time until a certificate has to be issued; 0 if that is now. */
export function dueInMs(
  stored: StoredCertificate | undefined,
  {
    hosts,
    setup,
    nowMs,
  }: {
    readonly hosts: readonly string[];
    readonly setup: Pick<IssuerSetup, 'kind' | 'identity'>;
    readonly nowMs: number;
  },
): number {
  if (!covers(stored, hosts) || stored.issuedBy !== setup.identity) return 0;
  // A certificate from the cluster's CA that is not valid yet is replaced: either this clock is
  // wrong, or the clock of the node that signed it was. An ACME server's clock is trusted.
  if (setup.kind === 'ca' && nowMs < stored.notBeforeMs) return 0;
  return Math.max(0, stored.renewAtMs - nowMs);
}

/** The condition Ready: clients of these hosts get a valid certificate. */
export function decideReady(
  stored: StoredCertificate | undefined,
  { hosts }: TlsCertificate['spec'],
  nowMs: number,
): Verdict {
  if (hosts.length === 0 || !covers(stored, hosts))
    return {
      holds: false,
      reason: 'NotIssued',
      message: 'Skein has issued no certificate for these hosts',
    };
  const end = isoSeconds(stored.notAfterMs);
  return nowMs < stored.notAfterMs
    ? { holds: true, reason: 'Issued', message: `The certificate is valid until ${end}` }
    : { holds: false, reason: 'Expired', message: `The certificate expired at ${end}` };
}

/** The condition Healthy during a pause. `serving` is the certificate that is valid meanwhile. */
export function decideProgress(
  { pause, errors = 0, lastFailure }: CertificateStatus,
  serving: StoredCertificate | undefined,
  nowMs: number,
): Verdict | undefined {
  if (pause === undefined) return undefined;
  if (!TRANSIENT_REASONS.includes(pause.reason)) return verdictOf(false, pause);
  // Keep reporting the last failed order while the next is in progress. Otherwise Healthy would
  // flap with each attempt.
  if (lastFailure) return verdictOf(false, lastFailure);
  const isAmple =
    serving !== undefined &&
    serving.notAfterMs - nowMs > AMPLE_SHARE * (serving.notAfterMs - serving.notBeforeMs);
  return verdictOf(isAmple || errors <= QUIET_ERRORS_MAX, pause);
}
