/** Sends the objects of a plan to Skein's API as dry runs, to collect its warnings and refusals. */

import {
  type Companion,
  canCauseRefusal,
  isLiftedBy,
  isRefusedBy,
} from '../../../../agents/common/manifests/excuses.ts';
import { CLASS_NAME } from '../../../../agents/common/routing/ingress-services.ts';
import type { ApiRequest } from '../../../cli/api/client.ts';
import { ApiError, isAlreadyExists, isTransient } from '../../../client/errors.ts';
import type { Saved } from '../../../extension/portable.ts';
import { sameJson } from '../../../resources/common/equality.ts';
import type { Ingress } from '../../../resources/generated/kinds.ts';
import { CLASS_ANNOTATION } from '../../../resources/networking/ingress.ts';
import { classNameOf } from '../../../resources/networking/ingress-class.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { Cluster } from '../clusters/cluster.ts';
import type { Inventory } from '../clusters/inventory.ts';
import { collectionOf, INGRESS_CLASSES, pathOf, STORAGE_CLASSES } from '../clusters/resources.ts';
import { contentOf } from '../plan/content.ts';
import { creationOf, storedContentOf, updateOf } from '../plan/copy.ts';
import type { Entry, Plan, Step } from '../plan/plan.ts';
import { patched } from '../plan/switches.ts';
import { afterStoring } from '../plan/verdict.ts';

/** Stands in for a namespace that Skein does not have yet, in which the API refuses everything. */
const STAND_IN = 'default';

/** Returns the plan's entries with the API's warnings and refusals. */
export async function dryRun(cluster: Cluster, target: Inventory, plan: Plan): Promise<Entry[]> {
  const classesOf = (resource: string) =>
    plan.steps.filter(({ copy }) => copy.original.resource === resource);
  // Ignore the API's warnings about missing classes if the import is about to create those classes.
  const coming = [
    ...classesOf(STORAGE_CLASSES).map(({ entry }) => `storageClassName ${entry.name} `),
    ...classesOf(INGRESS_CLASSES).map(({ entry }) => `there is no IngressClass "${entry.name}"`),
  ];
  const takenOver = classesOf(INGRESS_CLASSES)
    .filter(({ entry }) => entry.fate === 'changed')
    .map(({ entry }) => entry.name);
  const companions = plan.steps
    .filter(({ entry }) => canCauseRefusal(entry.kind))
    .map(({ copy, live }) =>
      live ? { live, next: patched(live, updateOf(copy, live)) } : { next: creationOf(copy) },
    )
    .filter(({ live, next }) => !sameJson(live, next));
  const answered = new Map<Entry, Entry>();
  for (const step of plan.steps) {
    const { entry, copy } = step;
    if (!target.versions.has(copy.original.resource)) continue;
    try {
      const request = { ...requestOf(step, target, takenOver), query: { dryRun: 'All' } };
      const { warnings, body } = await cluster.send(request);
      const lasting = warnings.filter((text) => !coming.some((start) => text.startsWith(start)));
      const warned = { ...entry, warnings: [...entry.warnings, ...lasting] };
      answered.set(entry, withLosses(warned, step, { sent: request.body, answer: body }));
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (isTransient(error) || isExcused(step, error, { target, companions })) continue;
      const reason = `Skein refuses it: ${error.message}`;
      answered.set(entry, { ...entry, fate: 'unsupported', reason });
    }
  }
  return plan.entries.map((entry) => answered.get(entry) ?? entry);
}

/** True if the real import would not get this refusal. `companions` are the plan's other writes. */
function isExcused(
  { copy }: Step,
  error: ApiError,
  { target, companions }: { readonly target: Inventory; readonly companions: readonly Companion[] },
): boolean {
  const { content: body } = copy;
  const complaint = { body, namespace: body.metadata.namespace ?? '', message: error.message };
  if (companions.some((one) => isLiftedBy(complaint, one))) return true;
  if (!needsStandIn(body, target)) return false;
  // A Service's node ports are taken in every namespace.
  const isOfStandIn = ({ object }: Saved) =>
    (object.metadata.namespace ?? object.metadata.name) === STAND_IN &&
    isRefusedBy({ ...complaint, namespace: STAND_IN }, object) &&
    object.kind !== 'Service';
  return isAlreadyExists(error) || target.objects.some(isOfStandIn);
}

function needsStandIn({ metadata: { namespace } }: KubeObject, target: Inventory): boolean {
  return namespace !== undefined && !target.find('namespaces', namespace);
}

/** Adds what the API would drop from a new copy, or has dropped from an existing copy. */
function withLosses(
  entry: Entry,
  { copy, live }: Step,
  { sent, answer }: { readonly sent: unknown; readonly answer: KubeObject },
): Entry {
  const content = (object: KubeObject) => contentOf({ ...copy.original, object });
  if (live === undefined)
    return afterStoring(entry, { sent: content(sent as KubeObject), stored: content(answer) });
  return afterStoring(entry, storedContentOf(copy, live));
}

/** `takenOver`: the IngressClasses that the built-in controller is going to serve. */
function requestOf(
  { copy, live }: Step,
  target: Inventory,
  takenOver: readonly string[],
): ApiRequest {
  if (live !== undefined)
    return { method: 'PATCH', path: pathOf(copy.original), body: updateOf(copy, live) ?? {} };
  let object: KubeObject = creationOf(copy);
  if (needsStandIn(object, target)) object = patched(object, { metadata: { namespace: STAND_IN } });
  if (object.kind === 'Ingress' && takenOver.includes(classNameOf(object as Ingress) ?? '')) {
    const metadata = { annotations: { [CLASS_ANNOTATION]: null } };
    object = patched(object, { metadata, spec: { ingressClassName: CLASS_NAME } });
  }
  return { method: 'POST', path: collectionOf({ ...copy.original, object }), body: object };
}
