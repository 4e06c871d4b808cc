/** The objects that a Schedule or a Workflow creates. */

import { ApiError, isAlreadyExists } from '../../../../src/client/errors.ts';
import type { ReconcilerWatch } from '../../../../src/client/reconciler.ts';
import type { Client, KindMap, KindName, ReconcileResult } from '../../../../src/client/types.ts';
import {
  AUTHOR_ANNOTATION,
  apiVersionOf,
  type ExperimentKind,
  IGNORE_BUDGETS_ANNOTATION,
  REPLACE_ANNOTATION,
  SEED_ANNOTATION,
} from '../../../../src/resources/chaos/kinds.ts';
import type { Experiment } from '../../../../src/resources/chaos/status.ts';
import { GUARDS_ANNOTATION } from '../../../../src/resources/chaos/status-check.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import { controllerOf, controllerReference } from '../../../common/owners.ts';

type Draft = {
  readonly kind: ExperimentKind;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly spec: unknown;
};

/** The author, and what the parent says about how its experiments run. */
const INHERITED = [
  AUTHOR_ANNOTATION,
  SEED_ANNOTATION,
  IGNORE_BUDGETS_ANNOTATION,
  REPLACE_ANNOTATION,
  GUARDS_ANNOTATION,
];
const REFUSALS = [400, 403, 422];
/** Maximum delay until a time is evaluated again, since clocks may be adjusted. */
const LOOK_AGAIN_MS = 600_000;

/** An object that `parent` controls, with the parent's author. */
export function childOf(
  parent: KubeObject,
  { kind, name, labels, spec }: Draft,
): Experiment<unknown> {
  const { namespace, annotations = {} } = parent.metadata;
  return {
    apiVersion: apiVersionOf(kind),
    kind,
    metadata: {
      namespace,
      name,
      labels: { ...labels },
      annotations: Object.fromEntries(
        Object.entries(annotations).filter(([key]) => INHERITED.includes(key)),
      ),
      ownerReferences: [controllerReference(parent, parent.apiVersion ?? '', parent.kind ?? '')],
    },
    spec: structuredClone(spec),
  };
}

/** At most `length` characters of a name, fit for a label's value and for a part of a name. */
export function namePart(name: string, length: number): string {
  return name.slice(0, length).replace(/[.-]+$/, '');
}

/** Creates the child unless it exists. Returns the API's refusal; throws if another try may help. */
export async function createChild(
  client: Client,
  kind: KindName,
  child: KubeObject,
): Promise<string | undefined> {
  try {
    await client.create(kind, child as KindMap[KindName]);
  } catch (error) {
    if (isRefusal(error)) return error.message;
    if (!isAlreadyExists(error)) throw error;
  }
  return undefined;
}

/** True for an answer of the API that another try would get too. */
export function isRefusal(error: unknown): error is ApiError {
  return error instanceof ApiError && REFUSALS.includes(error.status.code);
}

/** A watch of children that queues their parents of that kind. */
export function childWatch(kind: KindName, parentKind: ExperimentKind): ReconcilerWatch {
  const keys = (child: KubeObject) => {
    const parent = controllerOf(child);
    return parent?.kind === parentKind ? [`${child.metadata.namespace}/${parent.name}`] : [];
  };
  return { kind, keys } as ReconcilerWatch;
}

/** The result of a reconcile that has to act after `afterMs` of the wall clock, if ever. */
export function lookAgain(afterMs: number | undefined): ReconcileResult {
  if (afterMs === undefined) return { kind: 'done' };
  return { kind: 'again', afterMs: Math.max(1, Math.min(afterMs, LOOK_AGAIN_MS)) };
}
