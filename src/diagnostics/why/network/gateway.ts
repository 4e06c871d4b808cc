/**
 * Explains Gateways and routes. Conditions report most faults; they are silent about a missing class
 * or parent, certificates, rules that others hide, Services without pods and proxies that are down.
 */

import { patternOf } from '../../../../agents/common/routing/gateway/hostnames.ts';
import { GATEWAY_GROUP, GATEWAY_KINDS } from '../../../../agents/common/routing/gateway/kinds.ts';
import { ROUTE_KINDS } from '../../../../agents/common/routing/gateway/route.ts';
import type { ObjectRef } from '../../../contracts/diagnostics.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { kubectl } from '../common/commands.ts';
import {
  type Condition,
  causedBy,
  conditionEvidence,
  conditionsIn,
  diagnose,
  type Finding,
  fine,
  isFault,
  isNew,
  reasonOf,
  unknown,
} from '../common/diagnosis.ts';
import type { Diagnosis, Explainer, World } from '../common/explainer.ts';
import { warningsOf } from '../common/lookups.ts';
import { refOf, titleOf } from '../common/refs.ts';
import { evaluateBackend } from './backend.ts';
import { evaluateIssuance, type Listener, secretsOf } from './certificate.ts';
import { type Path, probeServed } from './probed/path.ts';
import {
  backendsOf,
  evaluateRules,
  isPlaced,
  pathOf,
  type Reference,
  type Route,
} from './route-rules.ts';
import {
  correct,
  evaluateHandshake,
  evaluateIngressService,
  evaluateUnchecked,
  evaluateWarnings,
  gravest,
  type Served,
  servedOf,
  warningEvidence,
  withRefusal,
} from './served.ts';

type Gateway = KubeObject & {
  spec?: {
    gatewayClassName?: string;
    listeners?: (Listener & { hostname?: string; port?: number })[];
  };
};

type Status = { listeners?: { name: string }[]; parents?: { parentRef?: Reference }[] };

/** The conditions of the object, or of a listener or parent, which `part` then names. */
type Report = { readonly part: string; readonly conditions: readonly Condition[] };

/** Conditions with their good status, in the order of cause and effect. */
const MUST_BE = [
  ['ResolvedRefs', 'True'],
  ['Accepted', 'True'],
  ['Programmed', 'True'],
  ['PartiallyInvalid', 'False'],
] as const;
/** Reasons that a new Gateway has on its way to being programmed. */
const PASSING = ['Pending', 'AddressNotAssigned', 'NoResources'];

const gatewayExplainer: Explainer<Gateway> = {
  mayHaveProblem: () => true,
  *explain(gateway, world) {
    const of = yield* servedOf(gateway, world);
    const found = gravest([
      yield* evaluateGateway(gateway, world),
      evaluateReports(of),
      yield* evaluateListeners(gateway, of),
      evaluateIngressService(of, of.sockets),
    ]);
    return yield* conclude(of, found && withRefusal(of, found), { sockets: of.sockets, uses: [] });
  },
};

const routeExplainer: Explainer<Route> = {
  mayHaveProblem: () => true,
  *explain(route, world) {
    const of = yield* servedOf(route, world);
    const found = gravest([
      yield* evaluateParents(route, of),
      yield* evaluateNamed(route, of),
      evaluateReports(of),
    ]);
    const isAccepted =
      of.status !== undefined && reportsOf(of).length > 0 && !(found && isFault(found));
    if (!isAccepted) return yield* conclude(of, found, pathOf(route, of));
    const ofRules = yield* evaluateRules(route, of);
    const hidden = yield* evaluateUnchecked(of, backendsOf(route));
    return yield* conclude(of, gravest([ofRules, found, hidden]), pathOf(route, of));
  },
};

/** By the name of the definition. */
export const GATEWAY_EXPLAINERS: readonly (readonly [string, Explainer<KubeObject>])[] = [
  [GATEWAY_KINDS.Gateway, gatewayExplainer],
  ...ROUTE_KINDS.map((kind) => [GATEWAY_KINDS[kind], routeExplainer] as const),
];

function* evaluateGateway(gateway: Gateway, world: World): Steps<Finding | undefined> {
  const { gatewayClassName: name = '', listeners = [] } = gateway.spec ?? {};
  const itsClass = { apiVersion: `${GATEWAY_GROUP}/v1`, kind: 'GatewayClass', name };
  if (world.mayRead(itsClass) && !(yield* world.explain(itsClass)))
    return orphan(gateway, itsClass);
  for (const listener of listeners) {
    const title = `Listener ${listener.name} of ${titleOf(gateway)}`;
    for (const key of secretsOf(listener, gateway.metadata.namespace)) {
      const finding = yield* evaluateIssuance(key, title, world);
      if (finding) return finding;
      yield;
    }
  }
  return undefined;
}

/** A listener with a hostname needs a certificate for it. */
function* evaluateListeners({ spec }: Gateway, of: Served): Steps<Finding | undefined> {
  for (const { hostname, port, tls } of spec?.listeners ?? []) {
    const socket = of.sockets.values().find((one) => one.port === port && one.protocol === 'TLS');
    const finding =
      socket && tls?.certificateRefs && evaluateHandshake(of, socket, patternOf(hostname));
    if (finding) return finding;
    yield;
  }
  return undefined;
}

function* evaluateParents(route: Route, of: Served): Steps<Finding | undefined> {
  const { world } = of;
  const own = route.metadata.namespace ?? '';
  // A failing Gateway is the cause only if the route is not served. The Gateway may fail on a
  // listener that the route does not use.
  const isServed = of.status ? isPlaced(route, of) : reportsOf(of).length > 0;
  for (const { kind = 'Gateway', namespace = own, name } of route.spec?.parentRefs ?? []) {
    const parent = { apiVersion: `${GATEWAY_GROUP}/v1`, kind, namespace, name };
    if (kind !== 'Gateway' || !world.mayRead(parent)) continue;
    const diagnosis = yield* world.explain(parent);
    if (!diagnosis) return orphan(route, parent);
    const isFailing = diagnosis.severity === 'error' || diagnosis.severity === 'critical';
    if (isFailing && !isServed) return causedBy(diagnosis, `${of.title} cannot serve`);
  }
  return undefined;
}

/**
 * Checks the Services that the route names. This takes precedence over the route's conditions,
 * since it can suggest a name that may have been meant.
 */
function* evaluateNamed(route: Route, { title, world }: Served): Steps<Finding | undefined> {
  const findings: (Finding | undefined)[] = [];
  for (const backend of backendsOf(route))
    findings.push(yield* evaluateBackend(backend, `${title} cannot serve`, world));
  return gravest(findings);
}

function orphan(object: KubeObject, missing: ObjectRef): Finding {
  return {
    severity: 'error',
    reason: `${missing.kind}NotFound`,
    cause: `No controller serves ${titleOf(object)}: ${titleOf(missing)} does not exist`,
    remedies: [
      {
        text: `Create the ${missing.kind}, or name another`,
        command: kubectl('edit', refOf(object)),
      },
    ],
  };
}

function* conclude(of: Served, fault: Finding | undefined, path: Path): Steps<Diagnosis> {
  const { object, title, world, status } = of;
  const found = gravest([fault, evaluateWarnings(of)]);
  const healthy = fine('Accepted', `${title} is accepted and served`);
  const foreign = `${title} is accepted by another controller, whose rules cannot be checked`;
  const finding = status
    ? yield* probeServed(of, path, { found, healthy })
    : (found ?? unknown('OtherController', foreign));
  const reported = reportsOf(of).flatMap(({ part, conditions }) =>
    conditions.map(conditionEvidence).map((one) => ({ ...one, text: `${one.text}${part}` })),
  );
  const warnings = [...warningEvidence(of), ...warningsOf(world, object)];
  return diagnose(object, {
    ...finding,
    evidence: [...(finding.evidence ?? []), ...reported, ...warnings],
  });
}

/**
 * Returns the conditions from the fresh translation if it has any, and otherwise the stored ones.
 * Stored conditions are not updated while there is no leader.
 */
function reportsOf(of: Served): Report[] {
  const status: Status | undefined = of.status ?? (of.object as { status?: Status }).status;
  const reportOf = (part: string, holder: unknown) => ({ part, conditions: conditionsIn(holder) });
  return [
    ...(status?.listeners ?? []).map((one) => reportOf(` (listener ${one.name})`, one)),
    ...(status?.parents ?? []).map((one) => reportOf(` (parent ${one.parentRef?.name})`, one)),
    reportOf('', status),
  ].filter(({ conditions }) => conditions.length > 0);
}

function evaluateReports(of: Served): Finding | undefined {
  const { object, title, world } = of;
  const reports = reportsOf(of);
  for (const [type, good] of MUST_BE) {
    for (const { part, conditions } of reports) {
      const bad = conditions.find((one) => one.type === type && one.status !== good);
      if (!bad) continue;
      return {
        severity: PASSING.includes(bad.reason ?? '') && isNew(world, object) ? 'ok' : 'error',
        reason: reasonOf(bad),
        cause: `${title}${part} is not served${good === 'True' ? '' : ' as written'}: ${bad.message || bad.reason}`,
        remedies: [correct(of)],
      };
    }
  }
  if (reports.length > 0) return undefined;
  return {
    severity: isNew(world, object) ? 'ok' : 'warning',
    reason: 'Pending',
    cause: `No controller has reported on ${title}`,
    remedies: [{ ...correct(of), text: 'Name a class or parent whose controller runs' }],
  };
}
