/**
 * The annotations `auth-tls-*`. Client certificates are requested in the TLS handshake, before the
 * path is known. So a host has one set of CAs, and one Ingress's annotations also apply to the
 * other Ingresses of its namespace on that host.
 */

import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { isAbsoluteUrl } from '../../../../src/resources/networking/ingress-annotations.ts';
import type { ClientTrust, Filter, Rule } from '../model.ts';
import { type Unfit, whyNoRegex } from '../references.ts';
import { describeHost, type Host, hasRuleFor } from './hosts.ts';
import type { HostRules } from './rules.ts';
import { findClientTrust } from './secrets.ts';
import { GETS_503, referenceOf, type ServedIngress } from './served-ingress.ts';

/** The rules of a host, and the CAs that its handshakes name. */
export type GuardedRules = HostRules & { readonly clientTrust?: ClientTrust };

type Demand = {
  readonly owner: ServedIngress;
  readonly trust: ClientTrust;
  readonly filter: Filter;
};
/** An Ingress's demand for client certificates, or why that demand cannot be met. */
type Asked = Demand | (Unfit & { readonly owner: ServedIngress });

const ADMITS = {
  on: 'verified',
  optional: 'verified-or-none',
  optional_no_ca: 'any-issuer',
} as const;
const DEPTH_DEFAULT = 1;

/** Adds the client certificate check as the first filter of each rule that it applies to. */
export function* withClientCertificates(host: Host, rules: HostRules): Steps<GuardedRules> {
  const asked = new Map<ServedIngress, Asked>();
  for (const owner of host.ingresses) {
    const demand = demandOf(owner);
    if (demand !== undefined) asked.set(owner, demand);
    if (demand !== undefined || endsStep()) yield;
  }
  if (asked.size === 0) return rules;
  const forHost = [...asked.values()].filter(({ owner }) => hasRuleFor(owner, host));
  const byNamespace = Map.groupBy(forHost, ({ owner }) => owner.namespace);
  const covering = [...byNamespace.values()].flatMap((some) => some.slice(0, 1));
  const first = chooseDemand(host, covering);
  const guards = new Map<string, readonly Filter[] | undefined>();
  for (const owner of host.ingresses) {
    const demands = new Set([byNamespace.get(owner.namespace)?.[0], asked.get(owner)]);
    const own = [...demands].filter((one) => one !== undefined);
    if (own.length > 0) guards.set(owner.source, guardsOf(owner, own, { host, first }));
    if (endsStep()) yield;
  }
  const guard = function* (some: readonly Rule[], isTls: boolean): Steps<Rule[]> {
    const guarded: Rule[] = [];
    for (const rule of some) {
      // Plain HTTP has no client certificate. Rules that do not forward to a backend are exempt
      // there, so that a redirect can still send the client to HTTPS.
      const isExempt = !guards.has(rule.source) || (!isTls && rule.action.type !== 'forward');
      guarded.push(isExempt ? rule : guardedRule(rule, guards.get(rule.source)));
      if (endsStep()) yield;
    }
    return guarded;
  };
  const [http, https] = [yield* guard(rules.http, false), yield* guard(rules.https, true)];
  return { http, https, ...(first && { clientTrust: first.trust }) };
}

/**
 * Chooses the demand whose CAs the host gets, given one demand for each namespace. The host's owner
 * wins, then the namespace that the ledger records. Age comes last, since an old Ingress may have
 * been edited just now.
 */
function chooseDemand({ name }: Host, all: readonly Asked[]): Demand | undefined {
  const asks = `asks clients of ${describeHost(name)}`;
  const asksFor = ({ trust }: Demand) => `${asks} for ${trust.id}`;
  const had = ({ owner }: Asked, fact: string) => owner.owners.ledger.had(owner.namespace, fact);
  const note = ({ owner }: Asked, fact: string) => owner.owners.ledger.note(owner.namespace, fact);
  const fit = all.filter((one) => 'trust' in one);
  const entitled =
    fit.find(({ owner }) => owner.owners.holdingOf(name)?.namespace === owner.namespace) ??
    fit.find((one) => had(one, asksFor(one))) ??
    fit.find((one) => had(one, asks));
  const chosen = entitled ?? fit[0];
  // While the recorded namespace's Secret is missing or invalid, that namespace stays in the
  // ledger. Another namespace's CAs are used meanwhile, but are not recorded.
  const absent = entitled ? [] : all.filter((one) => had(one, asks));
  for (const one of absent) note(one, asks);
  for (const one of fit) {
    if (absent.length > 0 || one.trust.id !== chosen?.trust.id) continue;
    note(one, asks);
    note(one, asksFor(one));
  }
  return chosen;
}

function demandOf(owner: ServedIngress): Asked | undefined {
  const {
    'auth-tls-verify-client': mode,
    'auth-tls-match-cn': subject,
    'auth-tls-error-page': errorPage,
  } = owner.settings;
  if (mode === 'off') return undefined;
  const unfit = (name: string, problem: string) => ({
    owner,
    problem: `auth-tls-${name}: ${problem}`,
  });
  const key = referenceOf(owner, 'auth-tls-secret');
  if (key === undefined) {
    if (mode !== undefined || subject !== undefined)
      owner.warn(
        'InvalidAnnotation',
        'auth-tls-*: ignored without auth-tls-secret in the same Ingress',
      );
    return undefined;
  }
  const trust = 'problem' in key ? key : findClientTrust(owner.view, key);
  if ('problem' in trust) return unfit('secret', trust.problem);
  const why = subject === undefined ? undefined : whyNoRegex(subject);
  if (why !== undefined) return unfit('match-cn', `it ${why}`);
  const filter: Filter = {
    type: 'client-certificate',
    trust: trust.id,
    admits: ADMITS[mode ?? 'on'],
    depthMax: owner.settings['auth-tls-verify-depth'] || DEPTH_DEFAULT,
    ...(subject !== undefined && { subject: { type: 'regex', value: subject } }),
    ...(errorPage !== undefined && isAbsoluteUrl(errorPage) && { errorPage }),
    ...(owner.settings['auth-tls-pass-certificate-to-upstream'] && { passesCertificate: true }),
  };
  return { owner, trust, filter };
}

/**
 * Returns the filters of all demands that apply to an Ingress. If a demand cannot be met, warns and
 * returns undefined.
 */
function guardsOf(
  owner: ServedIngress,
  demands: readonly Asked[],
  { host, first }: { readonly host: Host; readonly first: Demand | undefined },
): readonly Filter[] | undefined {
  const filters = new Map<string, Filter>();
  for (const demand of demands) {
    const whose =
      demand.owner === owner ? '' : `${demand.owner.source} covers ${describeHost(host.name)}: `;
    if ('problem' in demand)
      return void owner.warn('InvalidAnnotation', `${whose}${demand.problem}; ${GETS_503}`);
    // An Ingress without a rule for this host is here only because its default backend was picked
    // for unknown hosts. Its CAs are not requested here, so its filter admits nobody, and no
    // conflict is reported.
    if (
      first !== undefined &&
      demand.trust.id !== first.trust.id &&
      hasRuleFor(demand.owner, host)
    ) {
      const why = `${describeHost(host.name)} has the CAs of ${first.owner.source}: use the same ca.crt and ca.crl`;
      return void owner.warn('Conflict', `${whose}auth-tls-secret: ${why}; ${GETS_503}`);
    }
    filters.set(JSON.stringify(demand.filter), demand.filter);
  }
  return [...filters.values()];
}

function guardedRule(rule: Rule, guards: readonly Filter[] | undefined): Rule {
  if (guards === undefined)
    return { ...rule, filters: [], action: { type: 'respond', status: 503 } };
  return { ...rule, filters: [...guards, ...rule.filters] };
}
