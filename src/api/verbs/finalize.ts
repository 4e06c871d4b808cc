/**
 * namespaces/finalize: removes finalizers from a namespace's spec; the write that removes the last
 * one removes the namespace.
 */

import { runYielding } from '../../lib/event-loop/time-budget.ts';
import { takeMetadata } from '../../resources/common/declare-kind.ts';
import { validateNamespaceFinalizers } from '../../resources/core/namespace.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { VerbRequest } from '../admission/types.ts';
import { managerOf, trackChange } from '../apply/track.ts';
import { decodeObject } from '../objects/body.ts';
import { nowIso } from '../objects/context.ts';
import { cloneJson } from '../objects/json.ts';
import { requiredName } from '../objects/keys.ts';
import { methodNotSupported, subjectOf } from '../status.ts';
import type { ObjectAnswer } from '../types.ts';
import { changeObject } from './change.ts';
import { requireName } from './create.ts';
import { isRemovable } from './delete.ts';
import { answerOf, checkPreconditions, planAfterValidation } from './update.ts';
import { refuseChange } from './validate.ts';

type Namespace = KubeObject & { spec?: { finalizers?: string[] } };

/** Replaces spec.finalizers, and the metadata that clients may write, by those of the body. */
export async function finalizeNamespace(
  request: VerbRequest,
  body: unknown,
): Promise<ObjectAnswer> {
  const { verbs, context, target } = request;
  if (target.kind.kind !== 'Namespace') {
    throw methodNotSupported(subjectOf(target), 'update of finalize');
  }
  const wanted = decodeObject(request, body) as Namespace;
  requireName(requiredName(target), wanted);
  const changed = await changeObject(request, async (old) => {
    checkPreconditions(target, wanted, old);
    const object = cloneJson(old) as Namespace;
    takeMetadata(object.metadata, wanted.metadata);
    object.spec = { ...object.spec, finalizers: [...(wanted.spec?.finalizers ?? [])] };
    if (object.spec.finalizers?.length === 0) delete object.spec.finalizers;
    const manager = managerOf(context, target, 'Update');
    await runYielding(
      trackChange(manager, target, { old, object }, nowIso(verbs.clock)),
      verbs.clock,
    );
    await refuseChange(request, validateNamespaceFinalizers, { object, old });
    const operation = 'update' as const;
    const admission = {
      verbs,
      context,
      target,
      operation,
      object,
      old,
      checks: [],
      operations: [],
    };
    return { ...(await planAfterValidation(admission)), removes: isRemovable(target.kind, object) };
  });
  return answerOf(target, changed);
}
