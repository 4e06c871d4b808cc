/** Compares the paths of an Ingress with the rules that the proxies have of it. */

import { regexMatchOf } from '../../../../agents/common/routing/ingress/paths.ts';
import { GETS_503 } from '../../../../agents/common/routing/ingress/served-ingress.ts';
import type { Warning } from '../../../../agents/common/routing/translation.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { Ingress, IngressBackend } from '../../../resources/generated/kinds.ts';
import { readAnnotations } from '../../../resources/networking/ingress-annotations.ts';
import type { Finding } from '../common/diagnosis.ts';
import { evaluateBackend } from './backend.ts';
import type { PlacedRule } from './routing.ts';
import {
  evaluateHidden,
  failureOf,
  gravest,
  placeOf,
  remediesFor,
  type Served,
  spellHost,
  wordsOf,
} from './served.ts';

/** A path as the user has written it. */
type Written = { readonly host: string; readonly path: string; readonly backend: IngressBackend };

/** The finding of a path that is refused or goes elsewhere; undefined if the proxies forward all. */
export function* evaluatePaths(ingress: Ingress, of: Served): Steps<Finding | undefined> {
  // A canary has no rules: its backends are targets in those of another Ingress.
  if (readAnnotations(ingress.metadata.annotations).settings.canary)
    return yield* evaluateNamedBackends(ingress, of);
  const written = pathsOf(ingress);
  const failing = of.rules.find(({ rule, hiddenBy }) => !hiddenBy && failureOf(rule));
  if (failing) return yield* explainFailure(failing, written, of);
  const hosts = new Set(written.map(({ host }) => host));
  return (yield* evaluateLost(written, of)) ?? (yield* evaluateHidden(of, hosts));
}

/** Checks the Services that the Ingress names, whatever the proxies make of them. */
export function* evaluateNamedBackends(ingress: Ingress, of: Served): Steps<Finding | undefined> {
  const { defaultBackend: backend } = ingress.spec;
  const all = [...pathsOf(ingress), ...(backend ? [{ host: '', path: '/', backend }] : [])];
  const findings: (Finding | undefined)[] = [];
  for (const [first] of Map.groupBy(all, (one) => JSON.stringify(one.backend)).values()) {
    findings.push(first && (yield* evaluateNamed(first, of)));
    yield;
  }
  return gravest(findings);
}

function* evaluateNamed({ host, path, backend }: Written, of: Served): Steps<Finding | undefined> {
  if (backend.service === undefined) return undefined;
  const { namespace = '' } = of.object.metadata;
  const { name, port: { number, name: portName } = {} } = backend.service;
  const effect = `${of.title} cannot serve ${spellHost(host)}${path}`;
  return yield* evaluateBackend({ namespace, name, port: number || portName }, effect, of.world);
}

function* explainFailure(
  failing: PlacedRule,
  written: readonly Written[],
  of: Served,
): Steps<Finding> {
  const closing = of.warnings.find(({ message }) => message.includes(GETS_503));
  const spelling = new Set([spellingOf(failing)]);
  for (const one of closing ? [] : written) {
    const named = isAmong(one, spelling) ? yield* evaluateNamed(one, of) : undefined;
    // Prefer these findings to the warnings, since they show what may have been meant.
    if (named?.reason === 'ServiceNotFound' || named?.reason === 'ServicePortNotFound')
      return named;
    yield;
  }
  const warning = closing ?? of.warnings.find(({ reason }) => reason === 'InvalidBackend');
  const effect = `${of.title} answers ${placeOf(failing)} with ${failureOf(failing.rule)}`;
  return blame(of, effect, warning ?? of.warnings[0]);
}

/**
 * Finds a path that the proxies do not have. The translation warns of every path that it leaves
 * out, so without warnings there is none.
 */
function* evaluateLost(written: readonly Written[], of: Served): Steps<Finding | undefined> {
  if (of.warnings.length === 0) return undefined;
  const served = new Set(of.rules.map(spellingOf));
  for (const one of written) {
    yield;
    if (isAmong(one, served)) continue;
    const ofHost = of.warnings.filter(({ message }) => message.includes(one.host));
    const ofPath = ofHost.find(({ message }) => message.includes(`${one.path} `));
    const effect = `${of.title} gets no requests for ${spellHost(one.host)}${one.path}`;
    return blame(of, effect, ofPath ?? ofHost[0] ?? of.warnings[0]);
  }
  return undefined;
}

function blame(of: Served, effect: string, warning: Warning | undefined): Finding {
  return {
    severity: 'error',
    reason: warning?.reason ?? 'NoBackend',
    cause: `${effect}: ${warning ? wordsOf(of, warning) : 'it has no usable backend'}`,
    remedies: remediesFor(of, warning),
  };
}

function pathsOf({ spec }: Ingress): Written[] {
  return (spec.rules ?? []).flatMap(({ host = '', http }) =>
    (http?.paths ?? []).map(({ path, backend }) => ({ host, path: path || '/', backend })),
  );
}

const spellingOf = ({ host, rule }: PlacedRule): string => `${host} ${rule.path.value}`;

/**
 * True if a rule has this path: as written, without its trailing slash, or as a regular expression.
 */
function isAmong({ host, path }: Written, spellings: ReadonlySet<string>): boolean {
  const has = (value: string) => spellings.has(`${host} ${value}`);
  return has(path) || has(path.replace(/(?<=.)\/$/, '')) || has(regexMatchOf(path).value);
}
