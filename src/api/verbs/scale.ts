/**
 * The scale subresource: every scalable kind as a Scale, so that one tool scales them all.
 * Internally it is autoscaling/v1; older group versions serve it in their own form.
 */

import { runYielding } from '../../lib/event-loop/time-budget.ts';
import { invariant } from '../../lib/invariant.ts';
import { isRecord } from '../../lib/is-record.ts';
import { type ScaleForm, scaleFormOf, scaleInForm } from '../../resources/apps/scale-forms.ts';
import { withoutUndefined } from '../../resources/common/declare-kind.ts';
import { invalid as invalidField } from '../../resources/common/field-errors.ts';
import type { Scale } from '../../resources/generated/kinds.ts';
import type { KubeObject, ScaleDeclaration } from '../../resources/types.ts';
import { admitOwn } from '../admission/chain.ts';
import type { VerbRequest } from '../admission/types.ts';
import { type Application, applyTo } from '../apply/apply.ts';
import { requireDeclaredFields } from '../apply/configuration.ts';
import { entriesIn } from '../apply/managers.ts';
import { managerOf, trackChange } from '../apply/track.ts';
import { type DecodeOptions, decodeTyped } from '../objects/body.ts';
import { nowIso } from '../objects/context.ts';
import { cloneJson } from '../objects/json.ts';
import { requiredName } from '../objects/keys.ts';
import { currentObject } from '../objects/versions.ts';
import { invalid, methodNotSupported, subjectOf } from '../status.ts';
import type { Configuration, ObjectAnswer, Patch, Target } from '../types.ts';
import { requireManager } from './apply.ts';
import { changeObject, type Planner } from './change.ts';
import { agreeOnName, agreeOnNamespace } from './create.ts';
import { getObject } from './get.ts';
import { applyPatch, invalidPatchResult } from './patch.ts';
import { plannerFor } from './update.ts';

const SUBJECT = { group: 'autoscaling', plural: 'scales', kind: 'Scale' };

/** The Scale of an object. */
export async function getScale(request: VerbRequest): Promise<ObjectAnswer> {
  const { target } = request;
  const declaration = declarationOf(target);
  const main = mainRequest(request);
  const { item } = await getObject(main, {});
  invariant(item !== undefined, 'an object that was found is at hand', { name: target.name });
  return answer(target, declaration, currentObject(target.kind, item));
}

/** Sets the replicas from the body's Scale. */
export function updateScale(request: VerbRequest, body: unknown): Promise<ObjectAnswer> {
  const scale = decodeScale(request, body);
  return change(request, () => scale);
}

/** Sets the replicas from a patched or applied Scale. */
export function patchScale(request: VerbRequest, patch: Patch): Promise<ObjectAnswer> {
  const { target } = request;
  if (patch.type === 'apply') return applyScale(request, patch);
  const declaration = declarationOf(target);
  return change(request, (old) => {
    const form = formOf(target);
    const present = cloneJson(scaleInForm(scaleOf(declaration, old), form));
    return decodeScale(request, applyPatch(form.schema, present, patch), invalidPatchResult(patch));
  });
}

/**
 * Applies the object's configuration that follows from the applied Scale, under the subresource
 * `scale`.
 */
async function applyScale(request: VerbRequest, patch: Configuration): Promise<ObjectAnswer> {
  const { verbs, context, target } = request;
  requireManager(context);
  const declaration = declarationOf(target);
  const given = isRecord(patch.body) ? cloneJson(patch.body) : patch.body;
  const asked =
    isRecord(given) && isRecord(given['spec']) && given['spec']['replicas'] !== undefined;
  requireDeclaredFields(formOf(target), given);
  const { metadata, spec } = decodeScale(request, given);
  const main = mainRequest(request);
  // The right to scale an object does not include its labels, owners or other metadata.
  const { name, uid, resourceVersion } = metadata;
  const identity = withoutUndefined({ name, uid, resourceVersion });
  const configuration: KubeObject & { spec?: object } = { metadata: identity, spec: {} };
  if (asked) declaration.setReplicas(configuration, spec?.replicas ?? 0);
  const application: Application = {
    context,
    target: main.target,
    manager: managerOf(context, { ...main.target, subresource: 'scale' }, 'Apply'),
    configuration,
    force: patch.force ?? false,
    nowIso: nowIso(verbs.clock),
  };
  const planner = plannerFor(main, async (old) => {
    const applied = await runYielding(applyTo(old, application), verbs.clock);
    const wanted = cloneJson(scaleInForm(scaleOf(declaration, applied.object), formOf(target)));
    const scale = await admitScale(request, { wanted: wanted as Scale, old });
    const replicas = scale.spec?.replicas ?? 0;
    if (replicas !== declaration.getReplicas(applied.object)) {
      declaration.setReplicas(applied.object, replicas);
    }
    return { ...applied, webhooksCalled: true };
  });
  const { item } = await changeObject(main, planner);
  return answer(target, declaration, item.object as KubeObject);
}

async function change(
  request: VerbRequest,
  wanted: (old: KubeObject) => Scale,
): Promise<ObjectAnswer> {
  const { verbs, context, target } = request;
  const declaration = declarationOf(target);
  const main = mainRequest(request);
  const planner: Planner = plannerFor(main, async (old) => {
    const scale = await admitScale(request, { wanted: wanted(old), old });
    const object = cloneJson(old);
    const { resourceVersion, uid } = scale.metadata;
    object.metadata.resourceVersion = resourceVersion;
    if (uid !== undefined) object.metadata.uid = uid;
    declaration.setReplicas(object, scale.spec?.replicas ?? 0);
    const manager = managerOf(context, { ...main.target, subresource: 'scale' }, 'Update');
    const now = nowIso(verbs.clock);
    await runYielding(trackChange(manager, main.target, { old, object }, now), verbs.clock);
    return { object, managedFields: entriesIn(object), webhooksCalled: true };
  });
  const { item } = await changeObject(main, planner);
  return answer(target, declaration, currentObject(target.kind, item));
}

function decodeScale(
  { context, target }: VerbRequest,
  body: unknown,
  refuse?: DecodeOptions['refuse'],
): Scale {
  const scale = decodeTyped(context, formOf(target), body, refuse) as Scale;
  const name = requiredName(target);
  agreeOnName(name, scale);
  agreeOnNamespace(target, scale);
  checkReplicas(scale);
  return scale;
}

function checkReplicas({ metadata, spec }: Scale): void {
  const replicas = spec?.replicas ?? 0;
  if (replicas >= 0) return;
  const detail = 'must be greater than or equal to 0';
  throw invalid(SUBJECT, metadata.name, [invalidField('spec.replicas', replicas, detail)]);
}

/** The Scale after admission: webhooks and policies see the Scale, not the object itself. */
async function admitScale(
  request: VerbRequest,
  { wanted, old }: { readonly wanted: Scale; readonly old: KubeObject },
): Promise<Scale> {
  const { target } = request;
  const own = formOf(target);
  const present = scaleInForm(scaleOf(declarationOf(target), old), own) as Scale;
  const write = { operation: 'update', own, object: wanted, old: present } as const;
  await admitOwn(request, write);
  checkReplicas(wanted);
  return wanted;
}

/** The same request for the scaled object itself, in the storage version. */
function mainRequest(request: VerbRequest): VerbRequest {
  const { subresource: _scale, served: _served, ...main } = request.target;
  return { ...request, target: main };
}

function declarationOf(target: Target): ScaleDeclaration {
  const { scale } = target.kind;
  if (scale === undefined) throw methodNotSupported(subjectOf(target), 'scale');
  return scale;
}

function scaleOf(declaration: ScaleDeclaration, object: KubeObject): Scale {
  const { name, namespace, uid, resourceVersion, creationTimestamp } = object.metadata;
  const selector = declaration.getSelector(object);
  const replicas = declaration.getReplicas(object);
  return {
    kind: 'Scale',
    apiVersion: 'autoscaling/v1',
    metadata: { name, namespace, uid, resourceVersion, creationTimestamp },
    spec: replicas === 0 ? {} : { replicas },
    status: {
      replicas: declaration.getStatusReplicas(object),
      ...(selector === '' ? {} : { selector }),
    },
  };
}

/** The form of Scale that the path's group version uses. Older group versions have their own. */
function formOf({ kind, served }: Target): ScaleForm {
  const { group, version } = served ?? kind;
  return scaleFormOf(group, version);
}

function answer(target: Target, declaration: ScaleDeclaration, object: KubeObject): ObjectAnswer {
  const scale = scaleInForm(scaleOf(declaration, object), formOf(target));
  const bytes = Buffer.from(JSON.stringify(scale), 'utf8');
  return { code: 200, bytes };
}
