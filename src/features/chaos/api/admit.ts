/** Who may write which chaos object. src/features/chaos/kinds/README.md has the rules. */

import { definitionNamed } from '../../../api/admission/look-up.ts';
import { type AdmissionRequest, refuse, warnOnce } from '../../../api/admission/types.ts';
import { nodeOf } from '../../../api/auth/authorizer.ts';
import { invalid, subjectOf } from '../../../api/status.ts';
import { SCHEDULED_GAME_DAYS_LEVEL } from '../../../consensus/versions.ts';
import { sameJson } from '../../../resources/common/equality.ts';
import { forbidden } from '../../../resources/common/field-errors.ts';
import type { KubeObject } from '../../../resources/types.ts';

import type { Injection } from '../kinds/injection.ts';
import { malformedFieldOf } from '../kinds/injection-status.ts';
import {
  AUTHOR_ANNOTATION,
  CHAOS_ACCOUNT,
  type ChaosKind,
  IGNORE_BUDGETS_ANNOTATION,
  isAdmitted,
  isCarriedOut,
  isPaused,
  REPLACE_ANNOTATION,
  SEED_ANNOTATION,
} from '../kinds/kinds.ts';
import { type Review, reviewSpec } from '../kinds/review.ts';
import { asAdministrator } from '../kinds/rules.ts';
import { PAUSED_WITH_SCHEDULE, type Schedule } from '../kinds/schedule.ts';
import type { Experiment } from '../kinds/status.ts';
import { GUARDS_ANNOTATION } from '../kinds/status-check.ts';
import { requireOptIn, requireRights } from './guards.ts';

type Written = Experiment<unknown, unknown>;

const SKEIN_USERS = [`system:serviceaccount:kube-system:${CHAOS_ACCOUNT}`, 'system:apiserver'];

/** Admits the creation or update of an object. Sets its defaults and its author. */
export async function admitObject(request: AdmissionRequest): Promise<void> {
  const kind = request.target.kind.kind as ChaosKind;
  const object = request.object as Written;
  const old = request.old as Written | undefined;
  const keepsSpec = () => old !== undefined && sameJson(object.spec, old.spec);
  if (!isOurs(request)) return setAuthor(object, keepsSpec() ? authorOf(old) : undefined);
  if (kind === 'Injection' || kind === 'ExperimentRecord') {
    if (isSkein(request) || keepsSpec()) return;
    refuse(request, `only Skein writes ${kind}s: create or delete an experiment instead`);
  }
  if (!isSkein(request) && !request.target.kind.hasStatus) keepStatus(object, old);
  warnOfUnknownSwitches(request);
  // The schema's validation reports a missing spec.
  if (object.spec === undefined) return;
  // The spec is reviewed only if it is new or if a user widens the experiment's reach. So anyone
  // who may update the experiment can pause it, even after the namespace has opted out.
  if (!keepsSpec() || (!isSkein(request) && isUnleashed(object, old))) {
    const review = reviewSpec(kind, object.spec, object.metadata.namespace ?? '');
    // Compare again, now that the review has set the defaults. A replaced object may have differed
    // from the stored one only by lacking them.
    if (!keepsSpec()) return admitSpec(request, review);
    if (!isSkein(request) && isUnleashed(object, old)) await requireRights(request, review.needs);
  }
  setAuthor(object, authorOf(old));
}

/** Admits a write to the status subresource. */
export async function admitStatus(request: AdmissionRequest): Promise<void> {
  if (!isOurs(request) || isSkein(request)) return;
  if (request.target.kind.kind === 'Injection') admitReport(request);
  // Only administrators may write other statuses. A Workflow or GameDay whose status is cleared
  // would run again, with the rights of its author.
  else await requireRights(request, [asAdministrator('status', 'it says what has run already')]);
}

/** Admits a write to the status of an Injection: only by its own node, and only if well-formed. */
function admitReport(request: AdmissionRequest): void {
  const { nodeName } = (request.old as Injection).spec;
  if (nodeOf(request.context.user) !== nodeName) {
    refuse(request, `only node "${nodeName}" reports the status of this Injection`);
  }
  const field = malformedFieldOf((request.object as Written).status);
  if (field !== undefined) refuse(request, `${field} is malformed`);
}

/** Admits a spec that is new. */
async function admitSpec(
  request: AdmissionRequest,
  { errors, warnings, needs, namespaces }: Review,
): Promise<void> {
  const { context, target, object, old } = request;
  const { kind } = target.kind;
  if (old !== undefined && kind !== 'Schedule') {
    errors.unshift(forbidden('spec', `cannot be changed: delete the ${kind} and create it again`));
  }
  if (errors.length > 0) throw invalid(subjectOf(target), object.metadata.name, errors);
  const schedulesGameDays = kind === 'Schedule' && (object as Schedule).spec.type === 'GameDay';
  if (schedulesGameDays && request.verbs.settings.featureLevel() < SCHEDULED_GAME_DAYS_LEVEL) {
    refuse(request, 'spec.type: GameDay needs feature level 5: upgrade every node to release 0.5');
  }
  // Skein's controllers skip the check of rights. What they create was already admitted as part of
  // its parent, and carries the parent's author.
  if (!isSkein(request)) await requireRights(request, needs);
  await requireOptIn(request, namespaces);
  for (const warning of warnings) warnOnce(context, warning);
  if (!isSkein(request) || !isAdmitted(object)) setAuthor(object, context.user.name);
  context.annotate?.(AUTHOR_ANNOTATION, authorOf(object) ?? '');
  if (namespaces.size > 0) {
    context.annotate?.('chaos.skein.io/namespaces', [...namespaces.keys()].join(','));
  }
}

function warnOfUnknownSwitches({ context, object }: AdmissionRequest): void {
  for (const name of [IGNORE_BUDGETS_ANNOTATION, REPLACE_ANNOTATION]) {
    if (['true', 'false', undefined].includes(object.metadata.annotations?.[name])) continue;
    warnOnce(context, `the annotation ${name} is ignored: its value must be "true" or "false"`);
  }
}

/** True if an update resumes the experiment, loosens a guard, or may change its targets. */
function isUnleashed(object: KubeObject, old: KubeObject | undefined): boolean {
  if (old === undefined) return false;
  const { annotations = {}, ownerReferences = [] } = object.metadata;
  const isChanged = (name: string) => annotations[name] !== old.metadata.annotations?.[name];
  const isSet = (name: string) => isChanged(name) && annotations[name] !== undefined;
  const owners = new Set(old.metadata.ownerReferences?.map(({ kind, uid }) => `${kind} ${uid}`));
  return (
    (isPaused(old) && !isPaused(object)) ||
    // A Schedule resumes every run that has PAUSED_WITH_SCHEDULE, so setting it resumes the run.
    [PAUSED_WITH_SCHEDULE, IGNORE_BUDGETS_ANNOTATION, REPLACE_ANNOTATION].some(isSet) ||
    [GUARDS_ANNOTATION, SEED_ANNOTATION].some(isChanged) ||
    // A new owner loosens a guard: by default a StatusCheck does not abort an owned object, and
    // leaves that to its parent.
    ownerReferences.some(({ kind, uid }) => !owners.has(`${kind} ${uid}`))
  );
}

function isOurs({ verbs, target }: AdmissionRequest): boolean {
  return isCarriedOut(target.kind.kind as ChaosKind, (name) => definitionNamed(verbs, name));
}

function isSkein({ context }: AdmissionRequest): boolean {
  return SKEIN_USERS.includes(context.user.name);
}

function authorOf(object: KubeObject | undefined): string | undefined {
  return object?.metadata.annotations?.[AUTHOR_ANNOTATION];
}

function setAuthor({ metadata }: KubeObject, author: string | undefined): void {
  if (author !== undefined) {
    metadata.annotations = { ...metadata.annotations, [AUTHOR_ANNOTATION]: author };
  } else delete metadata.annotations?.[AUTHOR_ANNOTATION];
}

/** Ignores a user's status, as if the kind had a status subresource. */
function keepStatus(object: { status?: unknown }, old: Written | undefined): void {
  if (old?.status === undefined) delete object.status;
  else object.status = structuredClone(old.status);
}
