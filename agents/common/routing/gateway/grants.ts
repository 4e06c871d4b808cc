/** Reads the ReferenceGrants, which also permit references of Ingresses. */

import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { Consent, type Referrer } from '../ownership/consent.ts';
import { oldestFirst } from '../precedence.ts';
import type { RoutingView, Warning } from '../translation.ts';
import { Problem } from './conditions.ts';
import { GATEWAY_GROUP, GATEWAY_KINDS } from './kinds.ts';
import { listOf, read, struct, text } from './shapes.ts';

const GRANT = struct(
  {
    from: listOf(struct({ kind: text, namespace: text }, { group: text }), 16),
    to: listOf(struct({ kind: text }, { group: text, name: text }), 16),
  },
  {},
);

/**
 * Reads the consent that ReferenceGrants and annotations give. An invalid grant permits nothing and
 * gets a warning.
 */
export function* readConsent(view: RoutingView): Steps<{ consent: Consent; warnings: Warning[] }> {
  const grants = new Set<string>();
  const warnings: Warning[] = [];
  for (const object of view.list(GATEWAY_KINDS.ReferenceGrant)) {
    yield;
    const spec = read(GRANT, object.spec, 'spec');
    if (spec instanceof Problem) {
      warnings.push({ object, reason: spec.reason, message: spec.message });
      continue;
    }
    const { namespace = '' } = object.metadata;
    for (const from of spec.from.filter(hasItsGroup)) {
      for (const { kind, name } of spec.to.filter(hasItsGroup)) {
        grants.add(grantKey(from, { kind, namespace, name }));
        if (endsStep()) yield;
      }
    }
  }
  const consent = new Consent(view, (from, to) =>
    [to.name, undefined].some((name) => grants.has(grantKey(from, { ...to, name }))),
  );
  return { consent, warnings: warnings.sort((a, b) => oldestFirst(a.object, b.object)) };
}

/** A kind of another group may have the same name as one of ours. */
function hasItsGroup({ group = '', kind }: { group?: string | undefined; kind: string }): boolean {
  if (Object.hasOwn(GATEWAY_KINDS, kind)) return group === GATEWAY_GROUP;
  return group === (kind === 'Ingress' ? 'networking.k8s.io' : '');
}

function grantKey(from: Referrer, to: Referrer & { name: string | undefined }): string {
  return JSON.stringify([from.kind, from.namespace, to.kind, to.namespace, to.name]);
}
