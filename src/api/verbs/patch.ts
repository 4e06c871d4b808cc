/**
 * Patch: applies the patch to the stored object in the client's version, and replaces it by the
 * result; retries after a race.
 */

import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { unreachable } from '../../lib/invariant.ts';
import { isRecord } from '../../lib/is-record.ts';
import { invalid as invalidField } from '../../resources/common/field-errors.ts';
import type { VerbRequest } from '../admission/types.ts';
import { withoutEntries } from '../apply/managers.ts';
import { decodeObject } from '../objects/body.ts';
import { requiredName } from '../objects/keys.ts';
import { servedObject } from '../objects/versions.ts';
import { applyJsonPatch } from '../patch/json-patch.ts';
import { applyMergePatch } from '../patch/merge-patch.ts';
import { applyStrategicMerge } from '../patch/strategic-merge.ts';
import { invalid, unsupportedMediaType } from '../status.ts';
import type { ObjectAnswer, PatchDocument } from '../types.ts';
import { changeObject } from './change.ts';
import { agreeOnNamespace, requireName } from './create.ts';
import { answerOf, plannerFor, requireSameUid } from './update.ts';

const NOT_STRATEGIC =
  'the body of the request was in an unknown format - accepted media types include: application/json-patch+json, application/merge-patch+json, application/apply-patch+yaml';

/** Patches an object or its status. */
export async function patchObject(
  request: VerbRequest,
  patch: PatchDocument,
): Promise<ObjectAnswer> {
  const { verbs, target } = request;
  const name = requiredName(target);
  const { kind, served } = target;
  const schema = kind.custom === undefined ? (served ?? kind).schema : undefined;
  const planner = plannerFor(request, async (old) => {
    const timeBudget = new TimeBudget(verbs.clock);
    // A result without managedFields keeps the stored ones.
    const copy = servedObject(target, mayUseEntries(patch) ? old : withoutEntries(old));
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    const patched = applyPatch(schema, copy, patch);
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    const object = decodeObject(request, patched, { refuse: invalidPatchResult(patch) });
    requireName(name, object);
    agreeOnNamespace(target, object);
    requireSameUid(target, object, old);
    return { object, isPatch: true };
  });
  return answerOf(target, await changeObject(request, planner));
}

/** True if the patch may read or write managedFields, also by a directive. */
function mayUseEntries({ body }: PatchDocument): boolean {
  if (!isRecord(body)) return true;
  const { metadata } = body;
  return isRecord(metadata) && Object.keys(metadata).some((key) => key.endsWith('managedFields'));
}

/**
 * Refuses an invalid result of a patch with 422. Upstream quotes the whole patched object. This
 * quotes only the patch, because the client may not be allowed to read the object.
 */
export const invalidPatchResult =
  ({ body }: PatchDocument) =>
  (why: string): Error =>
    invalid({ group: '', plural: '' }, '', [invalidField('patch', JSON.stringify(body), why)]);

/**
 * Applies `patch` to `target`, which is modified. `schema` names its type, undefined if there is
 * none (a strategic merge patch is then refused, as upstream does for custom resources).
 */
export function applyPatch(
  schema: string | undefined,
  target: object,
  patch: PatchDocument,
): unknown {
  switch (patch.type) {
    case 'json':
      return applyJsonPatch(target, patch.body);
    case 'merge':
      return applyMergePatch(target, patch.body);
    case 'strategic':
      if (schema === undefined) throw unsupportedMediaType(NOT_STRATEGIC);
      return applyStrategicMerge(schema, target, withoutTypeMeta(patch.body));
    default:
      return unreachable(patch.type);
  }
}

/**
 * Kubernetes decodes the result of a strategic merge patch as the path's type, whatever type the
 * patch names. Ansible relies on that: it patches a Scale with `kind: Deployment`.
 */
function withoutTypeMeta(body: unknown): unknown {
  if (!isRecord(body)) return body;
  const { apiVersion: _apiVersion, kind: _kind, ...rest } = body;
  return rest;
}
