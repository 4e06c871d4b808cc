/** Compares the status of an object with the facts that its case states. */

import { isDeepStrictEqual } from 'node:util';
import { GATEWAY_CONTROLLER } from '../../../../agents/common/routing/ingress-services.ts';
import { GROUP, type Manifest } from './case.ts';

type Condition = { type: string; status: string; reason: string; observedGeneration?: number };
type Conditions = { conditions?: Condition[] };
type Ref = { name: string; sectionName?: string };
type ListenerSpec = {
  name: string;
  protocol: string;
  allowedRoutes?: { kinds?: { kind: string }[] };
};

export type Observed = {
  readonly kind: string;
  readonly metadata: {
    namespace?: string;
    name: string;
    generation?: number;
    labels?: Record<string, string>;
    annotations?: Record<string, string>;
  };
  readonly spec?: { parentRefs?: Ref[]; listeners?: ListenerSpec[] };
  readonly status?: Conditions & {
    addresses?: { type?: string; value: string }[];
    attachedListenerSets?: number;
    listeners?: (Conditions & {
      name: string;
      attachedRoutes: number;
      supportedKinds?: { group?: string; kind: string }[];
    })[];
    parents?: (Conditions & { parentRef: Ref; controllerName: string })[];
    ancestors?: (Conditions & { ancestorRef: Ref })[];
  };
};

const HEALTHY = /(?:^| )(?:(\w+)=True \1|Conflicted=False NoConflicts)$/;
const LISTENER_CONDITIONS = ['Accepted', 'Programmed', 'ResolvedRefs'];

/** `Kind/namespace/name`. */
export const idOf = ({ kind, metadata }: Pick<Manifest, 'kind' | 'metadata'>): string =>
  `${kind}/${metadata.namespace ?? ''}/${metadata.name}`;

/** The facts that are missing, and the unhealthy conditions that the case does not expect. */
export function statusFaults(wanted: Manifest, all: ReadonlyMap<string, Observed>): string[] {
  if (!wanted.apiVersion.startsWith(GROUP) || wanted.kind === 'ReferenceGrant') return [];
  const found = all.get(idOf(wanted));
  const facts = found === undefined ? [] : [...factsOf(found), ...serviceFacts(found, all)];
  const expected = wanted.facts ?? [];
  const isUnhealthy = (fact: string) => fact.includes('=') && !HEALTHY.test(fact);
  return [
    ...beginningsOf(wanted)
      .filter((start) => !facts.some((fact) => fact.startsWith(start)))
      .map((start) => `lacks ${start}`),
    ...(found === undefined || namesItsParents(found) ? [] : ['has other parents than its spec']),
    ...expected.filter((fact) => !facts.includes(fact)).map((fact) => `lacks ${fact}`),
    ...facts.filter((fact) => isUnhealthy(fact) && !expected.includes(fact)).map((f) => `has ${f}`),
  ].map((fault) => `${idOf(wanted)} ${fault}`);
}

/** The beginnings of the facts that an object must have, though its case does not state them. */
function beginningsOf({ kind, spec, facts = [] }: Manifest): string[] {
  const { parentRefs = [], listeners = [] } = spec as NonNullable<Observed['spec']>;
  if (kind === 'GatewayClass') return ['Accepted='];
  if (kind === 'BackendTLSPolicy') return ['Accepted=', 'ResolvedRefs='];
  if (kind.endsWith('Route')) {
    const parts = parentRefs.map(({ name }) => (parentRefs.length > 1 ? `${name}: ` : ''));
    return parts.flatMap((part) => [`${part}Accepted=`, `${part}ResolvedRefs=`]);
  }
  const listed = facts.includes('Accepted=False NotAllowed') ? [] : listeners;
  const ofListener = ({ name, protocol, allowedRoutes }: ListenerSpec) => {
    const takes = `${name}: takes `;
    const usual = allowedRoutes?.kinds?.[0]?.kind ?? `${protocol.replace('HTTPS', 'HTTP')}Route`;
    return [
      ...LISTENER_CONDITIONS.map((type) => `${name}: ${type}=`),
      facts.some((fact) => fact.startsWith(takes)) ? takes : takes + usual,
    ];
  };
  return ['Accepted=', 'Programmed=', `${listed.length} listeners`, ...listed.flatMap(ofListener)];
}

/** True if a route's status has an entry of ours for each reference, and no other. */
function namesItsParents({ spec, status }: Observed): boolean {
  return isDeepStrictEqual(
    (status?.parents ?? []).map(({ parentRef, controllerName }) => [parentRef, controllerName]),
    (spec?.parentRefs ?? []).map((ref) => [ref, GATEWAY_CONTROLLER]),
  );
}

/** A line for each condition and count. Those of a listener, or of one of several parents, name it. */
export function factsOf({ metadata, status = {} }: Observed): string[] {
  const lines = ({ conditions = [] }: Conditions, part?: string) =>
    conditions.map(({ type, status, reason, observedGeneration }) => {
      const stale = observedGeneration === metadata.generation ? '' : ' (stale)';
      return `${part ? `${part}: ` : ''}${type}=${status} ${reason}${stale}`;
    });
  const { listeners = [], parents = [], ancestors = [], addresses = [] } = status;
  return [
    ...lines(status),
    `generation ${metadata.generation}`,
    ...addresses.map(({ type, value }) => `${type === 'IPAddress' ? 'address' : type} ${value}`),
    `${addresses.length} addresses`,
    `${listeners.length} listeners`,
    `${status.attachedListenerSets ?? 0} sets`,
    ...listeners.flatMap(({ name, attachedRoutes, supportedKinds = [], ...rest }) => [
      ...lines(rest, name),
      `${name}: ${attachedRoutes} routes`,
      `${name}: takes ${supportedKinds.map(({ group, kind }) => (group === GROUP ? kind : `${group}/${kind}`)).join(' ') || 'nothing'}`,
    ]),
    ...parents.flatMap((one) => lines(one, parents.length > 1 ? one.parentRef.name : undefined)),
    ...ancestors.flatMap((one) => [`ancestor ${one.ancestorRef.name}`, ...lines(one)]),
  ];
}

/** The labels and annotations of a Gateway's Service. */
function serviceFacts({ kind, metadata }: Observed, all: ReadonlyMap<string, Observed>): string[] {
  if (kind !== 'Gateway') return [];
  const service = all
    .values()
    .find((one) => one.metadata.labels?.[`${GROUP}/gateway-name`] === metadata.name);
  const texts = { ...service?.metadata.labels, ...service?.metadata.annotations };
  return Object.entries(texts).map(([key, value]) => `Service has ${key}: ${value}`);
}
