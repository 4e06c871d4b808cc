/**
 * Translates the Ingresses of this controller into the two sockets of the shared ingress Service.
 */

import { formatKey } from '../../../../src/client/keys.ts';
import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { whyUnserved } from '../../../../src/resources/networking/ingress-class.ts';
import type { Ingress, IngressLoadBalancerIngress } from '../../kinds.ts';
import { SHARED_INGRESS_SERVICE } from '../ingress-services.ts';
import type { Socket, VirtualHost } from '../model.ts';
import type { Owners, Reading } from '../ownership/owners.ts';
import { oldestFirst, widerHosts } from '../precedence.ts';
import type { RoutingView, StatusUpdate, Translation } from '../translation.ts';
import { Warnings } from '../warnings.ts';
import { type Classes, readClasses } from './classes.ts';
import { type GuardedRules, withClientCertificates } from './client-certificates.ts';
import { HOST_PATHS_MAX, type HostTable, mergeHosts } from './hosts.ts';
import { otherNamesOf } from './other-names.ts';
import { EVERY_PATH } from './paths.ts';
import { challengeRule, type HostRules, plainRule, rulesOf } from './rules.ts';
import { readIngress, type ServedIngress } from './served-ingress.ts';
import { HTTPS_PORT, serverNamesOf } from './server-names.ts';
import { IngressUses } from './uses.ts';

export type IngressReading = Reading & { readonly served: readonly ServedIngress[] };

type FieldOwner = { readonly manager?: string; readonly fieldsV1?: object };

const HTTP_PORT = 80;
/** The field manager under which the controller writes statuses. */
const STATUS_MANAGER = 'skein-ingress';

/**
 * Reads the Ingresses. While none has a class of this controller, the translation has no ingress
 * Service and no sockets.
 */
export function* readIngresses(view: RoutingView, owners: Owners): Steps<IngressReading> {
  const warnings = new Warnings();
  const classes = readClasses(view, warnings);
  const allClasses = [...view.list('IngressClass')];
  const served: ServedIngress[] = [];
  const statuses: StatusUpdate[] = [];
  let addresses: readonly IngressLoadBalancerIngress[] | undefined;
  for (const ingress of view.list('Ingress')) {
    const ownClass = classes.classOf(ingress);
    const read = ownClass && readIngress(ingress, ownClass, { view, warnings, owners });
    if (read !== undefined) {
      addresses ??= addressesOf(view);
      served.push(read);
      statuses.push(statusOf(ingress, addresses));
    } else if (hasOurAddresses(ingress)) statuses.push(statusOf(ingress, []));
    // Do not warn if there is no class at all: the controller is about to create its own.
    else if (!ownClass && allClasses.length > 0 && !ingress.status?.loadBalancer?.ingress?.length) {
      const why = whyUnserved(ingress, allClasses);
      if (why !== undefined) warnings.add(ingress, 'NoIngressClass', why);
    }
    yield;
  }
  served.sort((a, b) => oldestFirst(a.ingress, b.ingress));
  const uses = new IngressUses();
  return {
    served,
    uses: yield* uses.read(served),
    *translate(): Steps<Translation> {
      const sockets = served.length > 0 ? yield* socketsOf(served, classes, { uses, owners }) : [];
      const ingressServices = served.length > 0 ? [classes.ingressService] : [];
      return { ingressServices, sockets, statuses, warnings: warnings.list };
    },
  };
}

function* socketsOf(
  ingresses: readonly ServedIngress[],
  classes: Classes,
  { uses, owners }: { readonly uses: IngressUses; readonly owners: Owners },
): Steps<Socket[]> {
  const { hosts, challenges } = yield* mergeHosts(ingresses, uses);
  const otherNames = otherNamesOf(hosts, uses);
  const { defaultCertificate } = classes;
  const { serverNames, secured } = yield* serverNamesOf({
    ingresses,
    hosts,
    otherNames,
    defaultCertificate,
  });

  const trustsForwardedHeaders = classes.ingressService.forwardedHeadersFrom !== undefined;
  const rules = new Map<string, GuardedRules>();
  for (const [name, host] of hosts) {
    const own = yield* rulesOf({ host, hosts, hasTls: secured.has(name), trustsForwardedHeaders });
    rules.set(name, yield* withClientCertificates(host, own));
  }
  for (const [name, { host, owner, redirects }] of otherNames) {
    const redirect = [
      plainRule(owner, EVERY_PATH, { type: 'redirect', status: 308, hostname: host.name }),
    ];
    rules.set(name, (!redirects && rules.get(host.name)) || { http: redirect, https: redirect });
  }
  const served = yield* withChallenges(rules, challenges, owners);

  const ingressService = formatKey(SHARED_INGRESS_SERVICE);
  const hostsFor = (scheme: keyof HostRules): VirtualHost[] =>
    [...served].map(([name, { clientTrust, ...both }]) => ({
      name,
      rules: both[scheme],
      ...(scheme === 'https' && clientTrust && { clientTrust }),
    }));
  return [
    { ingressService, port: HTTP_PORT, protocol: 'HTTP', hosts: hostsFor('http') },
    { ingressService, port: HTTPS_PORT, protocol: 'TLS', serverNames, hosts: hostsFor('https') },
  ];
}

/**
 * Puts the rules of cert-manager's solvers first on their hosts. A host that exists only for a
 * solver gets a copy of the rules that served it before, such as those of a wildcard host.
 */
function* withChallenges(
  rules: ReadonlyMap<string, GuardedRules>,
  challenges: HostTable['challenges'],
  owners: Owners,
): Steps<ReadonlyMap<string, GuardedRules>> {
  const all = new Map(rules);
  const copiedBy = new Map<ServedIngress, number>();
  for (const [name, routes] of challenges) {
    // A host that a Gateway serves gets no rules of a wider Ingress.
    const serving = widerHosts(name).find((host) => rules.has(host) || owners.holdingOf(host));
    const { http = [], https = [], ...rest } = rules.get(serving ?? '') ?? {};
    const affordable = routes.filter(({ owner }) => {
      const copied = copiedBy.get(owner) ?? 0;
      if (!rules.has(name)) copiedBy.set(owner, copied + https.length);
      if (copied > HOST_PATHS_MAX)
        owner.warn('TooLarge', 'too many ACME challenges: use an Ingress for each');
      return copied <= HOST_PATHS_MAX;
    });
    const first = affordable.map(challengeRule);
    if (first.length > 0)
      all.set(name, { ...rest, http: [...first, ...http], https: [...first, ...https] });
    yield;
  }
  return all;
}

/**
 * Returns the shared ingress Service's addresses for the status of Ingresses. A node's address may
 * serve only some ports, such as those of Gateways. It is left out unless it has port 80 or 443.
 */
function addressesOf(view: RoutingView): IngressLoadBalancerIngress[] {
  const entries = view.get('Service', SHARED_INGRESS_SERVICE)?.status?.loadBalancer?.ingress ?? [];
  return entries
    .filter(
      ({ ports }) =>
        !ports?.length || ports.some(({ port }) => port === HTTP_PORT || port === HTTPS_PORT),
    )
    .map(({ ip, hostname }) => ({ ...(ip && { ip }), ...(hostname && { hostname }) }));
}

function statusOf(object: Ingress, ingress: readonly IngressLoadBalancerIngress[]): StatusUpdate {
  return {
    kind: 'Ingress',
    object,
    status: { loadBalancer: ingress.length > 0 ? { ingress } : {} },
  };
}

/**
 * True if managedFields shows that this controller wrote the addresses in the status. The addresses
 * themselves prove nothing, since another controller may answer on the same nodes.
 */
function hasOurAddresses({ metadata, status }: Ingress): boolean {
  if (!status?.loadBalancer?.ingress?.length) return false;
  return ((metadata.managedFields ?? []) as readonly FieldOwner[]).some(
    ({ manager, fieldsV1 = {} }) =>
      manager === STATUS_MANAGER && JSON.stringify(fieldsV1).includes('"f:ingress"'),
  );
}
