/** Explains ServiceExports, ServiceImports, and the Services that are derived from imports. */

import { controllerOf } from '../../../../agents/common/owners.ts';
import { kubectl } from '../../../diagnostics/why/common/commands.ts';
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
} from '../../../diagnostics/why/common/diagnosis.ts';
import type { Explainer, World } from '../../../diagnostics/why/common/explainer.ts';
import { warningsOf } from '../../../diagnostics/why/common/lookups.ts';
import { refOf, titleOf } from '../../../diagnostics/why/common/refs.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { Service } from '../../../resources/generated/kinds.ts';
import { IMPORT_LABEL } from '../../../resources/networking/multicluster.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { HUB_NAME } from '../kinds/names.ts';

type Shared = KubeObject & { readonly status?: unknown };

const HUB = { apiVersion: 'skein.io/v1', kind: 'Hub', name: HUB_NAME };
/** The condition reasons with which an export or an import waits for the hub. */
const WAITING = ['Pending', 'HubUnreachable'];
const BAD_STATUS: Readonly<Record<string, string>> = {
  Valid: 'False',
  Ready: 'False',
  Conflict: 'True',
};

const faultOf = (object: Shared): Condition | undefined =>
  conditionsIn(object.status).find(({ type, status }) => BAD_STATUS[type] === status);

/** For a ServiceExport or a ServiceImport. */
export const sharingExplainer: Explainer<Shared> = {
  mayHaveProblem: (object) => faultOf(object) !== undefined,
  *explain(object, world) {
    const conditions = conditionsIn(object.status);
    const warnings = warningsOf(world, object);
    const evidence = [...conditions.map(conditionEvidence), ...warnings];
    const fault = faultOf(object);
    if (fault) return diagnose(object, { ...(yield* failure(object, fault, world)), evidence });
    const state = conditions.find(({ type }) => type === 'Ready')?.message;
    const last = warnings[0] ? ` Its last warning was ${warnings[0].text}` : '';
    const cause = `${titleOf(object)}: ${state || 'No controller has said that it is ready.'}${last}`;
    return diagnose(object, { ...(state ? fine : unknown)('NoProblemReported', cause), evidence });
  },
};

/**
 * Wraps the explainer of Services. A Service that a ServiceImport owns is explained by that import,
 * and any other by `core`.
 */
export function withImports(core: Explainer<Service>): Explainer<Service> {
  return {
    ...core,
    *explain(service, world) {
      const finding = yield* evaluateImport(service, world);
      if (finding === undefined) return yield* core.explain(service, world);
      const evidence = [...(finding.evidence ?? []), ...warningsOf(world, service)];
      return diagnose(service, { ...finding, evidence });
    },
  };
}

function* evaluateImport(service: Service, world: World): Steps<Finding | undefined> {
  const owner = controllerOf(service);
  if (owner?.kind !== 'ServiceImport' || !service.metadata.labels?.[IMPORT_LABEL]) return undefined;
  const { apiVersion, kind, name } = owner;
  const root = yield* world.explain({ ...refOf(service), apiVersion, kind, name });
  return root && causedBy(root, `${titleOf(service)} holds the address of an import`);
}

function* failure(object: Shared, fault: Condition, world: World): Steps<Finding> {
  const finding: Finding = {
    severity: 'warning',
    reason: fault.type === 'Conflict' ? 'ExportConflict' : reasonOf(fault),
    cause: `${titleOf(object)}: ${fault.message || conditionEvidence(fault).text}`,
    remedies: [{ text: 'Read its status and events', command: kubectl('describe', refOf(object)) }],
  };
  if (!WAITING.includes(finding.reason)) return finding;
  if (finding.reason === 'Pending' && isNew(world, object)) return { ...finding, severity: 'ok' };
  // Blame the Hub object, so that a lost connection is reported as one problem, however many
  // exports and imports it affects.
  const hub = yield* world.explain(HUB);
  if (hub === undefined) return finding;
  if (!isFault(hub)) return { ...finding, reason: 'HubUnreachable', culprit: HUB };
  return causedBy(hub, `${titleOf(object)} needs the hub`);
}
