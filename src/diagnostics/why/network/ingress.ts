/** Explains an Ingress by what the proxies do with its requests. */

import { SHARED_INGRESS_SERVICE } from '../../../../agents/common/routing/ingress-services.ts';
import { keyOf } from '../../../client/keys.ts';
import type { ObjectKey } from '../../../client/types.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { Ingress } from '../../../resources/generated/kinds.ts';
import {
  classNameOf,
  DEFAULT_CLASS_ANNOTATION,
} from '../../../resources/networking/ingress-class.ts';
import { kubectl, patching } from '../common/commands.ts';
import { causedBy, diagnose, type Finding, fine, isNew, unknown } from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { mayReadAll, readable, warningsOf } from '../common/lookups.ts';
import { listOf, refOf, refTo, titleOf } from '../common/refs.ts';
import { evaluateIssuance } from './certificate.ts';
import { evaluateNamedBackends, evaluatePaths } from './ingress-paths.ts';
import { probeServed } from './probed/path.ts';
import { evaluateProxyPolicies } from './proxy-policies.ts';
import { evaluateRefusal } from './refusals.ts';
import {
  evaluateHandshake,
  evaluateIngressService,
  evaluateUnchecked,
  evaluateUses,
  evaluateWarnings,
  gravest,
  hasService,
  type Served,
  servedOf,
  usesOf,
  warningEvidence,
  withRefusal,
} from './served.ts';

export const ingressExplainer: Explainer<Ingress> = {
  mayHaveProblem: () => true,
  *explain(ingress, world) {
    const of = yield* servedOf(ingress, world);
    const isOwn = of.status !== undefined;
    const finding = yield* (isOwn ? evaluateOwn : evaluateForeign)(ingress, of);
    const warnings = isOwn ? warningEvidence(of) : warningsOf(world, ingress);
    return diagnose(ingress, { ...finding, evidence: [...(finding.evidence ?? []), ...warnings] });
  },
};

function* evaluateOwn(ingress: Ingress, of: Served): Steps<Finding> {
  const needed = [...of.sockets].filter(({ protocol }) => protocol !== 'TLS' || ingress.spec.tls);
  const found = gravest([
    yield* evaluatePaths(ingress, of),
    yield* evaluateUses(of, usesOf(of.rules)),
    yield* evaluateProxyPolicies(of, usesOf(of.rules)),
    (yield* evaluateSecrets(ingress, of)) ?? (yield* evaluateHandshakes(ingress, of)),
    evaluateRefusal(ingress, of.world),
    evaluateWarnings(of),
    yield* evaluateAddress(ingress, of, evaluateIngressService(of, needed)),
    yield* evaluateUnchecked(of, servicesOf(of)),
  ]);
  const healthy = fine('Serving', `${of.title} is served at ${listOf(addressesOf(ingress))}`);
  // A canary has no rules: its backends are tried with the Ingress that it belongs to.
  const path = { sockets: of.rules.length > 0 ? needed : [], uses: usesOf(of.rules) };
  return yield* probeServed(of, path, { found: found && withRefusal(of, found), healthy });
}

function* servicesOf({ rules }: Served): Iterable<ObjectKey> {
  for (const { backend } of usesOf(rules))
    if (hasService(backend)) yield { namespace: backend.namespace, name: backend.service };
}

/** For an Ingress of another controller, only the references and the address can be checked. */
function* evaluateForeign(ingress: Ingress, of: Served): Steps<Finding> {
  const refused = evaluateWarnings(of);
  const found = gravest([
    yield* evaluateClass(ingress, of.world),
    refused && addressesOf(ingress).length === 0 ? { ...refused, severity: 'error' } : refused,
    yield* evaluateNamedBackends(ingress, of),
    yield* evaluateSecrets(ingress, of),
    yield* evaluateAddress(ingress, of, undefined),
  ]);
  const cause = `${of.title} has the address ${listOf(addressesOf(ingress))} from another controller, whose rules cannot be checked`;
  return found ?? unknown('OtherController', cause);
}

function* evaluateClass(ingress: Ingress, world: World): Steps<Finding | undefined> {
  // Some controllers serve Ingresses without an IngressClass.
  if (addressesOf(ingress).length > 0 || !mayReadAll(world, 'IngressClass')) return undefined;
  const name = classNameOf(ingress);
  const classes = yield* readable(world, 'IngressClass');
  const isServed = classes.some(({ metadata }) =>
    name ? metadata.name === name : metadata.annotations?.[DEFAULT_CLASS_ANNOTATION] === 'true',
  );
  if (isServed) return undefined;
  const [known] = classes.map(keyOf);
  const why = name
    ? `its IngressClass ${name} does not exist`
    : 'it names no IngressClass, and none is the default';
  const change = known && patching(refOf(ingress), { spec: { ingressClassName: known } });
  return {
    severity: 'error',
    reason: 'NoIngressClass',
    cause: `No controller serves ${titleOf(ingress)}: ${why}`,
    evidence: [{ text: `IngressClasses: ${listOf(classes.map(keyOf)) || 'none'}` }],
    remedies: [
      change
        ? { text: 'Use a class that exists', ...change }
        : { text: 'Run a node without --ingress off, or install a controller' },
    ],
  };
}

function* evaluateSecrets({ metadata, spec }: Ingress, of: Served): Steps<Finding | undefined> {
  for (const { secretName: name } of spec.tls ?? []) {
    const finding =
      name &&
      (yield* evaluateIssuance({ namespace: metadata.namespace, name }, of.title, of.world));
    if (finding) return finding;
    yield;
  }
  return undefined;
}

/** An entry of `spec.tls` without hosts is for those of the rules. */
function* evaluateHandshakes({ spec }: Ingress, of: Served): Steps<Finding | undefined> {
  const { tls = [], rules = [] } = spec;
  const ruled = rules.map(({ host = '' }) => host);
  const listed = tls.flatMap(({ hosts = [] }) => hosts);
  const hosts = tls.some(({ hosts = [] }) => hosts.length === 0) ? [...listed, ...ruled] : listed;
  for (const socket of of.sockets) {
    for (const host of new Set(hosts)) {
      const finding = evaluateHandshake(of, socket, host);
      if (finding) return finding;
      yield;
    }
  }
  return undefined;
}

/**
 * Checks the Ingress's address. `fault` is the finding of its ingress Service. Undefined if clients
 * reach the Ingress.
 */
function* evaluateAddress(
  ingress: Ingress,
  { title, world }: Served,
  fault: Finding | undefined,
): Steps<Finding | undefined> {
  if (addressesOf(ingress).length > 0) return fault;
  if (isNew(world, ingress)) return fine('WaitingForAddress', `${title} waits for its address`);
  const ingressService = yield* world.explain(
    refTo('Service', SHARED_INGRESS_SERVICE.namespace, SHARED_INGRESS_SERVICE.name),
  );
  if (
    fault &&
    (ingressService?.reason === 'PortTaken' || ingressService?.reason === 'NoPoolAddress')
  )
    return causedBy(ingressService, `${title} has no address`);
  if (fault) return fault;
  const [warning] = warningsOf(world, ingress);
  return {
    severity: 'warning',
    reason: 'NoAddress',
    cause: `${title} has no address: ${warning?.text ?? 'the controller of its class has given it none'}`,
    remedies: [
      { text: "Read its controller's events", command: kubectl('describe', refOf(ingress)) },
    ],
  };
}

function addressesOf({ status }: Ingress): string[] {
  return (status?.loadBalancer?.ingress ?? []).flatMap(({ ip, hostname }) => ip ?? hostname ?? []);
}
