/** Finds all that is wrong now, one problem for each root cause. */

import { kindNamed } from '../../client/kind-named.ts';
import type {
  Down,
  ObjectRef,
  Problem,
  Severity,
  Unobserved,
} from '../../contracts/diagnostics.ts';
import type { Steps } from '../../lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { ProxyFault } from '../outbound/observations.ts';
import { isFault } from './common/diagnosis.ts';
import type { Diagnosis, WhyContext, World } from './common/explainer.ts';
import { groupOf, identityOf, refOf } from './common/refs.ts';
import { findDown } from './down.ts';
import { createWorld } from './explain.ts';
import { explainerOf, SERVING_KINDS } from './explainers.ts';
import { openCondition, outdatedStatus } from './generic.ts';
import { INGRESS_SERVICE_REASON } from './network/probed/path.ts';
import { NO_CLIENTS_REASON } from './network/probed/resolvers.ts';
import { ALL_NODES } from './proxy-cause.ts';
import { addUnobserved, PROBE_MISSED } from './unobserved.ts';

type Found = {
  readonly down: Down | undefined;
  readonly problems: Problem[];
  readonly unobserved: Unobserved | undefined;
  /** The faults name nodes, so they are undefined for a user who may not get nodes. */
  readonly proxyFaults: readonly ProxyFault[] | undefined;
};

/**
 * An object to explain. If `mayHaveProblem` is false, it is explained only because its status is
 * outdated or Unknown.
 */
type Suspect = { readonly subject: ObjectRef; readonly mayHaveProblem: boolean };

type Group = {
  readonly culprit: ObjectRef;
  /** The diagnosis that gives the problem its text: the culprit's own, or else the first. */
  lead: Diagnosis;
  severity: Severity;
  readonly affected: ObjectRef[];
  affectedCount: number;
  outage?: ObjectRef;
};

/** Objects named by one problem. */
const AFFECTED_MAX = 10;
/** Problems of one kind and reason that are listed singly, if they are `alike`. */
const ALIKE_MAX = 5;
const URGENCY: readonly Severity[] = ['critical', 'error', 'warning'];

/**
 * The problems of the objects that the user may get: the most severe first, and among equals the
 * outages, then in the order of the explainers. A cause is as severe as its worst effect.
 * With `isForAlerts` no problems are folded into one, and `down` is left out.
 */
export function* findProblems(context: WhyContext, { isForAlerts = false } = {}): Steps<Found> {
  const world = createWorld(context);
  const definitions = world.client.definitionOutlines().keys();
  const kinds = new Set([...world.explainers.keys(), ...definitions.map(({ name }) => name)]);
  const groups = new Map<string, Group>();
  let unobserved: Unobserved | undefined;
  for (const kind of kinds) {
    for (const { subject, mayHaveProblem } of yield* findSuspects(kind, world)) {
      const diagnosis = yield* world.explain(subject);
      const open = diagnosis && asUnobserved(diagnosis);
      if (open) unobserved = addUnobserved(unobserved, open);
      if (diagnosis && mayHaveProblem && isFault(diagnosis)) {
        const group = addToGroup(groups, diagnosis, world);
        if (SERVING_KINDS.has(kind) && diagnosis.severity !== 'warning') group.outage ??= subject;
        if (diagnosis.outage) group.outage ??= diagnosis.outage;
      }
      yield;
    }
  }
  const all = [...groups.values()];
  const problems = (isForAlerts ? all : foldAlike(all))
    .sort(byUrgency)
    .map(({ culprit: subject, lead: { reason, cause, remedies }, ...group }) => {
      return { subject, reason, cause, remedies, ...group };
    });
  const faults = world.proxies?.faults ?? [];
  const proxyFaults = faults.length > 0 && world.mayRead(ALL_NODES) ? faults : undefined;
  const down = isForAlerts ? undefined : yield* findDown(world);
  return { down, problems, unobserved, proxyFaults };
}

function asUnobserved(diagnosis: Diagnosis): Diagnosis | undefined {
  const { severity, reason, missedProbe } = diagnosis;
  if (severity === 'warning' && missedProbe !== undefined)
    return { ...diagnosis, reason: PROBE_MISSED, cause: missedProbe };
  const isCounted = reason !== INGRESS_SERVICE_REASON && reason !== NO_CLIENTS_REASON;
  return severity === 'unknown' && isCounted ? diagnosis : undefined;
}

const byUrgency = (a: Group, b: Group): number =>
  URGENCY.indexOf(a.severity) - URGENCY.indexOf(b.severity) ||
  Number(!a.outage) - Number(!b.outage);

/**
 * Keeps the ALIKE_MAX oldest problems of each kind and reason, and replaces the rest by one
 * summary. The summary's subject is the kind, with an empty name. Since the oldest are kept, a new
 * problem never displaces a listed one.
 */
function foldAlike(groups: readonly Group[]): Group[] {
  const ageOrder = ({ lead }: Group) => `${lead.alike?.since} ${lead.subject.name}`;
  const sets = Map.groupBy(groups, ({ lead }) =>
    lead.alike ? `${lead.subject.kind} ${lead.reason}` : lead,
  );
  return [...sets.values()].flatMap((set) => {
    const rest = set.sort((a, b) => (ageOrder(a) < ageOrder(b) ? -1 : 1)).splice(ALIKE_MAX);
    if (!rest[0]) return set;
    const { culprit, lead, severity } = rest[0];
    return set.concat({
      culprit: { ...culprit, name: '' },
      lead: { ...lead, ...lead.alike?.describe(rest.length) },
      severity,
      affected: rest.slice(0, AFFECTED_MAX).map((one) => one.culprit),
      affectedCount: rest.length,
    });
  });
}

function* findSuspects(kind: string, world: World): Steps<Suspect[]> {
  const isUndefined = kind.includes('.') && !world.client.definitionOutlines().get({ name: kind });
  if (isUndefined) return [];
  const explainer = explainerOf(kind, world);
  const suspects: Suspect[] = [];
  for (const object of explainer.candidates?.(world) ?? objectsOf(kind, world)) {
    const isDeleted = object.metadata.deletionTimestamp !== undefined;
    const mayHaveProblem = isDeleted || explainer.mayHaveProblem(object, world);
    if (mayHaveProblem || (kind !== 'Pod' && (outdatedStatus(object) ?? openCondition(object))))
      suspects.push({ subject: refOf(object), mayHaveProblem });
    yield;
  }
  return suspects;
}

/** Parses each object when its turn comes. */
function objectsOf(kind: string, { client }: World): Iterable<KubeObject> {
  return client.informer(kindNamed(kind)).scan() as Iterable<KubeObject>;
}

function addToGroup(groups: Map<string, Group>, diagnosis: Diagnosis, world: World): Group {
  const { subject, severity, reason, culprit: blamed = subject } = diagnosis;
  const identity = identityOf(blamed);
  // A failing node is one problem, however its pods describe it.
  const key = blamed.kind === 'Node' && blamed.name !== '' ? identity : `${identity} ${reason}`;
  const culprit = world.mayRead(blamed) ? blamed : subject;
  const group = groups.get(key) ?? {
    culprit,
    lead: diagnosis,
    severity,
    affected: [],
    affectedCount: 0,
  };
  groups.set(key, group);
  if (URGENCY.indexOf(severity) < URGENCY.indexOf(group.severity)) group.severity = severity;
  const isOwn = identityOf(subject) === identity;
  // A warning about a node, such as a cordon, must not hide another fault that others see of it.
  const hides = (own: Diagnosis, other: Diagnosis) =>
    own.severity === 'warning' && other.severity !== 'warning' && own.reason !== other.reason;
  if (isOwn ? !hides(diagnosis, group.lead) : hides(group.lead, diagnosis)) group.lead = diagnosis;
  if (!isOwn) addAffected(group, subject);
  return group;
}

/** Workloads come first, since users know their applications by them. */
function addAffected(group: Group, subject: ObjectRef): void {
  const { affected } = group;
  const isWorkload = (ref: ObjectRef) => ['apps', 'batch'].includes(groupOf(ref));
  affected.splice(isWorkload(subject) ? affected.filter(isWorkload).length : Infinity, 0, subject);
  affected.splice(AFFECTED_MAX);
  group.affectedCount++;
}
