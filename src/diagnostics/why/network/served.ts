/** Checks what the proxies do with the requests of an Ingress or a route. */

import type {
  Backend,
  Certificate,
  HostPattern,
  Rule,
  Socket,
} from '../../../../agents/common/routing/model.ts';
import { wildcardOf } from '../../../../agents/common/routing/model.ts';
import { widerHosts } from '../../../../agents/common/routing/precedence.ts';
import type { Warning } from '../../../../agents/common/routing/translation.ts';
import { parseKey } from '../../../client/keys.ts';
import type { ObjectKey } from '../../../client/types.ts';
import type { Evidence, Remedy } from '../../../contracts/diagnostics.ts';
import { endsStep, type Steps } from '../../../lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { kubectl } from '../common/commands.ts';
import { type Finding, isFault, isNew, unknown } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { eventsOf, mayReadAll } from '../common/lookups.ts';
import { listOf, refOf, refTo, titleOf } from '../common/refs.ts';
import { evaluateBackend, isBackendHidden } from './backend.ts';
import { evaluatePresented } from './certificate.ts';
import { matchKeyOf, type PlacedRule, type Routing, routingOf, type Share } from './routing.ts';

/** An Ingress, Gateway or route, with its share of the translation. */
export type Served = Share & {
  readonly world: World;
  readonly routing: Routing;
  readonly object: KubeObject;
  /** `Ingress shop/web`. */
  readonly title: string;
};

/** A port of a Service that gets requests, and the rule that sends them. */
export type Use = { readonly backend: Backend; readonly place: string };

/** Reasons of an object whose ingress Service has not been written. */
const UNFINISHED = ['Pending', 'NoProxyPort', 'NoAddress'];
const SHARING_REASONS = ['NotShared', 'SharedWithoutConsent'];
/**
 * The end of a warning about sharing: a command or an instruction from `howToShare`. Other parts of
 * the warning quote what users wrote. So the pattern admits only the command that sets the
 * annotation for sharing, and no character that is special in a shell.
 */
const HOW_TO_CONSENT =
  /To consent: (?:(kubectl -n \w[\w-]* annotate \w+ \w[\w.-]* skein\.io\/share-with=[\w-]+)|(add [\w ./-]+))$/;
const WITHHELD = 'you may not read the Events that say why';

/** Collects the facts about an object. */
export function* servedOf(object: KubeObject, world: World): Steps<Served> {
  const routing = yield* routingOf(world);
  return { ...routing.shareOf(object), world, routing, object, title: titleOf(object) };
}

/** `shop.test/cart`. */
export function placeOf({ host, rule: { path } }: PlacedRule): string {
  return `${spellHost(host)}${path.value.replace(/^\(\?i\)\^/, '')}`;
}

/** The status with which the proxy answers some of a rule's requests for want of a backend. */
export function failureOf({ action }: Rule): number | undefined {
  if (action.type === 'respond') return action.status >= 500 ? action.status : undefined;
  if (action.type !== 'forward') return undefined;
  const weighted = action.targets.filter(({ weight }) => weight > 0);
  return weighted.length > 0 && weighted.every(({ backend }) => backend) ? undefined : 500;
}

/**
 * Returns a warning's message if the user may read Events, since warnings are published as Events.
 */
export function wordsOf({ world, object }: Served, { message }: Warning): string {
  return mayReadAll(world, 'Event', object.metadata.namespace) ? message : WITHHELD;
}

/** The remedy for faults whose message already says what to change. */
export function correct({ object }: Served): Remedy {
  return { text: 'Correct it', command: kubectl('edit', refOf(object)) };
}

/** The remedies for a warning. If it asks for another namespace's consent, that comes first. */
export function remediesFor(of: Served, warning: Warning | undefined): Remedy[] {
  const isOfSharing = warning !== undefined && SHARING_REASONS.includes(warning.reason);
  const [, command, instruction] = (isOfSharing && HOW_TO_CONSENT.exec(wordsOf(of, warning))) || [];
  if (command === undefined && instruction === undefined) return [correct(of)];
  const text = 'Ask an administrator of the other namespace to consent';
  return [
    command ? { text, command } : { text: `${text}: ${instruction}` },
    { ...correct(of), text: 'Or change this object, so that it needs no consent' },
  ];
}

/** The finding of an object that has only warnings: they name what has no effect, or give advice. */
export function evaluateWarnings(of: Served): Finding | undefined {
  const [warning] = of.warnings;
  if (warning === undefined) return undefined;
  const cause = `${of.title} has a warning: ${wordsOf(of, warning)}`;
  return { severity: 'warning', reason: warning.reason, cause, remedies: remediesFor(of, warning) };
}

/**
 * The current warnings, from the translation. Events would also show warnings whose fault has
 * ended.
 */
export function warningEvidence(of: Served): Evidence[] {
  return of.warnings.map((warning) => ({ text: `${warning.reason}: ${wordsOf(of, warning)}` }));
}

/**
 * Finds a rule whose requests all go to another object: at one of the hosts in `named`, or at all
 * of its hosts. A rule that is hidden on one port but served on another is not reported, since a
 * redirect from HTTP to HTTPS commonly takes all requests of the HTTP port.
 */
export function* evaluateHidden(
  of: Served,
  named: ReadonlySet<string>,
): Steps<Finding | undefined> {
  const scopeOf = ({ host, rule }: PlacedRule) =>
    `${named.has(host) ? host : '-'} ${matchKeyOf(rule)}`;
  const visible = new Set<string>();
  for (const placed of of.rules) {
    if (placed.hiddenBy === undefined) visible.add(scopeOf(placed));
    if (endsStep()) yield;
  }
  for (const placed of of.rules) {
    if (!visible.has(scopeOf(placed))) return lostTo(of, placeOf(placed), placed.hiddenBy);
    if (endsStep()) yield;
  }
  return undefined;
}

/** The finding of an object whose requests for `place` go to the source `holder`. */
export function lostTo(of: Served, place: string, holder: string | undefined): Finding {
  const [kind = '', namespace, name = ''] = holder?.split('/') ?? [];
  const ref =
    kind === 'Ingress'
      ? refTo(kind, namespace, name)
      : { ...refOf(of.object), apiVersion: 'gateway.networking.k8s.io/v1', kind, name };
  const isShown = namespace !== undefined && of.world.mayRead({ ...ref, namespace });
  const rival = isShown ? titleOf({ ...ref, namespace }) : 'another Ingress or route';
  return {
    severity: 'error',
    reason: 'Conflict',
    cause: `${of.title} gets no requests for ${place}: ${rival} comes first and takes them all`,
    remedies: [
      { ...correct(of), text: 'Change the host, path or listener in one of the two objects' },
    ],
  };
}

/** The backends of the rules, and the servers that authenticate their requests. */
export function* usesOf(rules: readonly PlacedRule[]): Iterable<Use> {
  for (const placed of rules) {
    const { filters, action } = placed.rule;
    for (const filter of filters) {
      if (filter.type !== 'external-auth') continue;
      yield { backend: filter.backend, place: `${placeOf(placed)} without its auth-url` };
    }
    for (const { weight, backend } of action.type === 'forward' ? action.targets : [])
      if (backend && weight > 0) yield { backend, place: placeOf(placed) };
  }
}

/** The first backend with a problem, or else the first that is not ready yet. */
export function* evaluateUses(of: Served, uses: Iterable<Use>): Steps<Finding | undefined> {
  const checked = new Set<string>();
  let starting: Finding | undefined;
  for (const { backend, place } of uses) {
    const { namespace, service: name, port } = backend;
    if (endsStep()) yield;
    if (!hasService(backend) || checked.has(`${namespace}/${name}:${port}`)) continue;
    checked.add(`${namespace}/${name}:${port}`);
    const effect = `${of.title} cannot serve ${place}`;
    const finding = yield* evaluateBackend({ namespace, name, port }, effect, of.world);
    if (finding && isFault(finding)) return finding;
    starting ??= finding;
  }
  return starting;
}

/** Stands in for the verdict "served" if a Service or its pods are hidden from the user. */
export function* evaluateUnchecked(
  { world, title }: Served,
  services: Iterable<ObjectKey>,
): Steps<Finding | undefined> {
  for (const key of services) {
    if (endsStep()) yield;
    if (!isBackendHidden(key, world)) continue;
    const cause = `${title} has no known fault, but you may not read a Service or the pods behind it`;
    return unknown('BackendHidden', cause);
  }
  return undefined;
}

/** False for a server that only a URL names, such as an auth-url outside the cluster. */
export function hasService({ external }: Backend): boolean {
  return external === undefined || external.source.startsWith('Service/');
}

/** Why clients that ask a socket for `host` cannot trust the certificate that they get. */
export function evaluateHandshake(
  of: Served,
  socket: Socket,
  host: HostPattern,
): Finding | undefined {
  if (socket.protocol !== 'TLS' || host === '') return undefined;
  const patterns = widerHosts(host);
  const serverName = patterns
    .values()
    .map((pattern) => socket.serverNames.find(({ name }) => name === pattern))
    .find((one) => one !== undefined);
  if (serverName?.mode === 'passthrough') return undefined;
  const effect = `${of.title} has no valid certificate for ${spellHost(host)}`;
  const certificates = serverName?.certificates ?? [];
  const fitting = certificates.find((one) => isFor(one, host));
  if (fitting) return evaluatePresented(fitting, effect, of.world);
  const [other] = certificates;
  const remedy = `Name a Secret whose certificate is for ${spellHost(host)}`;
  return {
    severity: other ? 'error' : 'warning',
    reason: other ? 'WrongCertificate' : 'SelfSignedCertificate',
    cause: `${effect}: clients get ${other ? describe(other, of.world) : 'a self-signed one'}`,
    remedies: [{ ...correct(of), text: remedy }],
  };
}

/** The finding of an object with a socket that no client reaches. */
export function evaluateIngressService(of: Served, sockets: Iterable<Socket>): Finding | undefined {
  for (const socket of sockets) {
    const fault = of.routing.faultOf(socket, of.object);
    if (fault === undefined) continue;
    const isEarly = isNew(of.world, of.object);
    return {
      severity: isEarly ? 'ok' : 'error',
      reason: fault.reason,
      cause: `${of.title} is not served${isEarly ? ' yet' : ''}: ${wordsOf(of, fault)}`,
      remedies: [{ text: "See the nodes' own problems", command: 'skein status' }],
    };
  }
  return undefined;
}

/**
 * If an ingress Service is still incomplete after the usual time, the API may have refused it. Only
 * an Event shows that, so the finding is replaced by the Event's message if there is one.
 */
export function withRefusal({ world, object, title }: Served, finding: Finding): Finding {
  if (!isFault(finding) || !UNFINISHED.includes(finding.reason)) return finding;
  const { reason, message } =
    eventsOf(world, object).find((one) => one.reason === 'SyncEntranceFailed') ?? {};
  if (reason === undefined) return finding;
  const remedies = [
    {
      text: 'Lift the quota or admission rule that refuses that Service. Skein then tries again by itself',
    },
  ];
  return { severity: 'error', reason, cause: `${title} is not served: ${message}`, remedies };
}

/** The first of the gravest findings; one of the severity `ok` only if there is no other. */
export function gravest(findings: readonly (Finding | undefined)[]): Finding | undefined {
  const ranks = { critical: 0, error: 0, warning: 1, unknown: 2, ok: 3 };
  return findings
    .filter((one) => one !== undefined)
    .sort((a, b) => ranks[a.severity] - ranks[b.severity])[0];
}

/** As users write it: `*.example.com`, and `*` for every host. */
export function spellHost(host: HostPattern): string {
  return host === '' || host.startsWith('.') ? `*${host}` : host;
}

/**
 * True if the certificate is for the host. No certificate covers every depth of a Gateway's
 * wildcard, so any one name below the wildcard is accepted.
 */
function isFor({ names }: Certificate, host: HostPattern): boolean {
  if (host.startsWith('.')) return names.some((name) => name.endsWith(host));
  return names.includes(host) || names.includes(wildcardOf(host));
}

/**
 * Describes a certificate. Its DNS names are shown to any user, since every client can see them.
 */
function describe({ secret, names }: Certificate, world: World): string {
  const { namespace, name } = parseKey(secret);
  const origin = world.mayRead(refTo('Secret', namespace, name))
    ? `that of Secret ${secret}, which is`
    : 'one';
  return `${origin} for ${listOf(names) || 'no DNS name'}`;
}
