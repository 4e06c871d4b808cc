/** Reads which TLS Secrets the served Ingresses and Gateways ask the cluster to fill. Pure. */

import { formatKey } from '../../../../src/client/keys.ts';
import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { dnsSubdomainProblems } from '../../../../src/resources/common/names-validation.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import { parentsOf } from '../gateway/gateways.ts';
import type { GatewayReading } from '../gateway/translate-gateways.ts';
import type { IngressReading } from '../ingress/translate-ingresses.ts';
import { SHARED_INGRESS_SERVICE } from '../ingress-services.ts';
import type { Owners } from '../ownership/owners.ts';
import { oldestFirst } from '../precedence.ts';
import { issuerAskedBy } from './names.ts';
import { type Applicant, type Objection, Objections } from './objections.ts';

/** One entry of an Ingress's `spec.tls`, or one listener. */
export type SecretRequest = Applicant & {
  /** In the namespace of `object`. */
  readonly secret: { readonly namespace: string; readonly name: string };
  /** As in a certificate: a wildcard begins with `*.`. */
  readonly hosts: readonly { readonly name: string; readonly objection: Objection | undefined }[];
};

type Entry = Applicant & {
  readonly secretName?: string | undefined;
  readonly names: readonly string[];
  /**
   * Set for a listener that is not accepted. Another namespace's listener may then be serving its
   * host on the Gateway.
   */
  readonly refusal?: Objection | undefined;
};

/**
 * Returns the requests, those of the oldest object first. An entry that lacks hosts or a valid
 * Secret name causes a warning instead.
 */
export function* readSecretRequests(
  owners: Owners,
  gateways: GatewayReading,
  ingresses: IngressReading,
): Steps<SecretRequest[]> {
  const entries = [...ingressEntries(ingresses), ...listenerEntries(gateways)];
  if (entries.length === 0) return [];
  entries.sort((a, b) => (a.object === b.object ? 0 : oldestFirst(a.object, b.object)));
  const objections = yield* Objections.read(owners, gateways, ingresses);
  const requests: SecretRequest[] = [];
  for (const { secretName = '', names, refusal, ...applicant } of entries) {
    const { object } = applicant;
    if (names.length === 0 || dnsSubdomainProblems(secretName).length > 0) {
      const remedy =
        object.kind === 'Ingress'
          ? 'set spec.tls, with hosts and a secretName in each entry'
          : 'give each listener with TLS a hostname, and first in its certificateRefs a Secret of this namespace';
      owners.warnings.add(
        object,
        'NoCertificateRequested',
        `a certificate cannot be issued: ${remedy}`,
      );
      continue;
    }
    const hosts = [];
    for (const name of new Set(names)) {
      const objection = yield* objections.to(applicant, name);
      hosts.push({ name, objection: objection?.isBinding ? objection : (refusal ?? objection) });
    }
    const secret = { namespace: object.metadata.namespace ?? '', name: secretName };
    requests.push({ ...applicant, secret, hosts });
  }
  return requests;
}

/**
 * Yields the `spec.tls` entries of the Ingresses that ask for certificates. An entry without hosts
 * stands for the hosts of the Ingress's rules.
 */
function* ingressEntries({ served }: IngressReading): Iterable<Entry> {
  const ingressService = formatKey(SHARED_INGRESS_SERVICE);
  for (const { ingress: object, settings } of served) {
    if (!asks(object) || settings.canary) continue;
    const { tls = [], rules = [] } = object.spec;
    const ruled = rules.flatMap(({ host }) => host || []);
    if (tls.length === 0) yield { object, ingressService, names: [] };
    // Only the first entry without hosts is served.
    const unnamed = tls.find(({ hosts }) => !hosts?.length);
    for (const entry of tls) {
      const names = entry === unnamed ? ruled : (entry.hosts ?? []);
      yield { object, ingressService, secretName: entry.secretName, names };
    }
  }
}

/**
 * Yields the listeners that ask for certificates. A Secret in another namespace is never requested:
 * a ReferenceGrant lets a Gateway read the Secret, but not have it written.
 */
function* listenerEntries({ gateways }: GatewayReading): Iterable<Entry> {
  for (const gateway of gateways) {
    if (gateway.ingressService === undefined) continue;
    const place = { gateway: gateway.object, ingressService: formatKey(gateway.ingressService) };
    for (const { object, listeners } of parentsOf(gateway).filter((one) => asks(one.object))) {
      const own = object.metadata.namespace;
      for (const listener of listeners) {
        const { pattern, refused, certificateRefs: [reference] = [] } = listener;
        if (reference === undefined) continue;
        const { group, kind = 'Secret', namespace = own, name } = reference;
        const secretName = !group && kind === 'Secret' && namespace === own ? name : undefined;
        yield {
          ...place,
          object,
          secretName,
          names: pattern ? [pattern.replace(/^\./, '*.')] : [],
          refusal: refused && {
            isBinding: true,
            message: `listener ${listener.name} is not accepted: ${refused.message}`,
          },
        };
      }
    }
  }
}

const asks = (object: KubeObject): boolean => issuerAskedBy(object) !== undefined;
