/** Chooses the certificate of each host, or the backend that gets its TLS connections whole. */

import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { Certificate, ServerName } from '../model.ts';
import { wildcardOf } from '../model.ts';
import { providingNamespace, wasProvider } from '../ownership/certificates.ts';
import { hostName } from '../ownership/names.ts';
import { resolvePort } from './backends.ts';
import { bypassedBy, type Host } from './hosts.ts';
import type { OtherName } from './other-names.ts';
import { findCertificate } from './secrets.ts';
import { isRestricted, type ServedIngress } from './served-ingress.ts';
import { maySet } from './uses.ts';

export type ServerNames = {
  readonly serverNames: readonly ServerName[];
  /** The hosts for which an Ingress asks for TLS. */
  readonly secured: ReadonlySet<string>;
};

type Inputs = {
  readonly ingresses: readonly ServedIngress[];
  readonly hosts: ReadonlyMap<string, Host>;
  readonly otherNames: ReadonlyMap<string, OtherName>;
  readonly defaultCertificate: Certificate | undefined;
};

/** What the `spec.tls` of one Ingress offers, by host pattern. */
type Offers = {
  /** The names in `hosts`. The value is undefined if the Secret is missing or invalid. */
  readonly listed: Map<string, Certificate | undefined>;
  /** The names in the certificates themselves. */
  readonly covered: Map<string, Certificate>;
  /** The certificate of the first entry without `hosts`. */
  unnamed?: Certificate;
};

type Spare = {
  readonly owner: ServedIngress;
  readonly name: string;
  readonly certificate: Certificate;
};

type Claim = { readonly owner: ServedIngress; readonly serverName: ServerName };

export const HTTPS_PORT = 443;

/** Of a host's Ingresses the oldest with a usable certificate wins; the others are warned. */
export function* serverNamesOf(inputs: Inputs): Steps<ServerNames> {
  const { ingresses, hosts, otherNames, defaultCertificate } = inputs;
  const offers = new Map<ServedIngress, Offers>();
  for (const owner of ingresses)
    if (owner.ingress.spec.tls && !owner.settings.canary) offers.set(owner, yield* offersOf(owner));

  const claims = new Map<string, Claim>();
  const secured = new Set<string>();
  const choose = (name: string, owner: ServedIngress) => {
    const { listed, covered } = offers.get(owner) ?? {};
    if (listed === undefined || covered === undefined) return;
    const wildcard = wildcardOf(name);
    const certificate =
      listed.get(name) ?? covered.get(name) ?? covered.get(wildcard) ?? listed.get(wildcard);
    const wantsTls = certificate || listed.has(name) || listed.has(wildcard);
    if (!wantsTls || !maySet(owner, name, 'TLS')) return;
    secured.add(name);
    if (certificate === undefined) return;
    if (certificate.names.includes(name) || certificate.names.includes(wildcard))
      claim(claims, owner, { ...terminating(name, certificate), provider: owner.source });
    else
      owner.warn(
        'InvalidCertificate',
        `the certificate of Secret ${certificate.secret} is not for ${name}`,
      );
  };
  for (const host of hosts.values()) {
    for (const owner of host.ingresses) {
      if (owner.settings['ssl-passthrough'] && maySet(owner, host.name, 'ssl-passthrough'))
        passThrough(claims, host, owner);
      if (host.name !== '') choose(host.name, owner);
    }
    yield;
  }
  for (const [name, { owner }] of otherNames) choose(name, owner);

  const names = new Map([...claims].map(([name, { serverName }]) => [name, serverName]));
  if (defaultCertificate) names.set('', terminating('', defaultCertificate));
  // Spare certificates are used only for names that have no certificate yet. They are those for
  // names without a rule of their own (served by rules without a host, for example), and those that
  // do not match their host, which are still better than a self-signed certificate.
  const spare: Spare[] = [];
  for (const [owner, { listed, unnamed }] of offers) {
    for (const [name, certificate] of listed)
      if (certificate && (!defaultCertificate || !hosts.has(name)))
        spare.push({ owner, name, certificate });
    if (unnamed && hosts.get('')?.ingresses.has(owner))
      for (const name of ['', ...unnamed.names.filter(isHostPattern)])
        spare.push({ owner, name, certificate: unnamed });
  }
  yield* addSpares(names, spare, [...hosts.keys(), ...otherNames.keys()]);
  return { serverNames: [...names.values()], secured };
}

/**
 * Adds the spare certificates for names that have none. If a namespace lists a wildcard but another
 * namespace gets that server name, the certificate is still used for the first namespace's own
 * `hosts` below the wildcard.
 */
function* addSpares(
  names: Map<string, ServerName>,
  spares: readonly Spare[],
  hosts: readonly string[],
): Steps<void> {
  const add = (name: string, { owner, certificate }: Spare) =>
    names.set(name, { ...terminating(name, certificate), provider: owner.source });
  /** The spares that lost their name to another namespace, by namespace and name. */
  const lost = new Map<string, Spare>();
  for (const spare of [...spares.filter(wasServed), ...spares]) {
    const { owner, name, certificate } = spare;
    if (!names.has(name) && mayOffer(owner, name)) add(name, spare);
    const [winner, key] = [names.get(name), `${owner.namespace} ${name}`];
    const isLost = winner === undefined || providingNamespace(winner) !== owner.namespace;
    if (isLost && certificate.names.includes(name) && !lost.has(key)) lost.set(key, spare);
    if (endsStep()) yield;
  }
  const owners = spares[0]?.owner.owners;
  for (const host of lost.size > 0 ? hosts : []) {
    const holding = owners?.holdingOf(host);
    const spare = lost.get(`${holding?.namespace} ${wildcardOf(host)}`);
    // Skip hosts that a Gateway serves. Unlike the wildcard, a server name for the exact host could
    // displace the Gateway's listener.
    if (spare && !names.has(host) && !holding?.uses.some(({ gateway }) => gateway))
      add(host, spare);
    if (endsStep()) yield;
  }
}

function* offersOf(owner: ServedIngress): Steps<Offers> {
  const offers: Offers = { listed: new Map(), covered: new Map() };
  for (const { hosts = [], secretName: name } of owner.ingress.spec.tls ?? []) {
    const found = name
      ? findCertificate(owner.view, { namespace: owner.namespace, name })
      : undefined;
    const certificate = found && !('problem' in found) ? found : undefined;
    if (found && 'problem' in found)
      owner.warn('InvalidCertificate', `${found.problem}; the default certificate is used`);
    for (const host of hosts) offers.listed.set(host, offers.listed.get(host) ?? certificate);
    yield;
    if (certificate === undefined) continue;
    for (const one of certificate.names)
      if (!offers.covered.has(one)) offers.covered.set(one, certificate);
    if (hosts.length === 0) offers.unnamed ??= certificate;
  }
  return offers;
}

function wasServed({ owner: { owners, namespace }, name }: Spare): boolean {
  return wasProvider(owners, namespace, { port: HTTPS_PORT, name });
}

/**
 * True if the Ingress may provide the certificate for this name. A refused wildcard causes no
 * warning, since an Ingress lists a wildcard only for the sake of a host below it.
 */
function mayOffer({ owners, ingress: object }: ServedIngress, name: string): boolean {
  const use = { object, name: hostName(name) };
  return name === '' || name.startsWith('*') ? owners.allows(use) : !owners.whyRefused(use, 'TLS');
}

function claim(claims: Map<string, Claim>, owner: ServedIngress, serverName: ServerName): void {
  const held = claims.get(serverName.name);
  if (held === undefined) claims.set(serverName.name, { owner, serverName });
  else if (held.owner !== owner && certificateIdOf(held.serverName) !== certificateIdOf(serverName))
    owner.warn('Conflict', `TLS for ${serverName.name} is already set by ${held.owner.source}`);
}

/** Passing through takes all paths of the host, so only its oldest Ingress may ask for it. */
function passThrough(claims: Map<string, Claim>, host: Host, owner: ServedIngress): void {
  const [oldest] = host.ingresses;
  if (host.name === '') owner.warn('InvalidAnnotation', 'ssl-passthrough needs rules with a host');
  else if (oldest !== owner)
    owner.warn('Conflict', `ssl-passthrough: ${host.name} belongs to ${oldest?.source}`);
  if (host.name === '' || oldest !== owner || bypassedBy(owner, host)) return;
  for (const other of host.ingresses.values().filter(isRestricted))
    other.warn(
      'Conflict',
      `its restrictions do not apply to TLS connections for ${host.name}, which ${owner.source} passes through: use another host`,
    );
  const routes = [host.routes.get('prefix /'), ...host.routes.values(), host.fallback];
  const reference = routes.find((route) => route?.owner === owner)?.backend;
  const port = reference && resolvePort(owner, reference);
  const targets = [{ weight: 1, ...(port && { backend: port }) }];
  claim(claims, owner, { name: host.name, mode: 'passthrough', targets, provider: owner.source });
}

function terminating(name: string, certificate: Certificate): ServerName {
  return { name, mode: 'https', certificates: [certificate] };
}

function certificateIdOf(serverName: ServerName): string | undefined {
  return serverName.mode === 'passthrough' ? undefined : serverName.certificates[0]?.id;
}

function isHostPattern(name: string): boolean {
  return /^(\*\.)?[a-z\d][a-z\d.-]*$/.test(name);
}
