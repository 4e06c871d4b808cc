/** The objects that a Schedule or a Workflow creates. */

import { controllerOf, controllerReference } from '../../../../../agents/common/owners.ts';
import { ApiError, isAlreadyExists } from '../../../../client/errors.ts';
import type { ReconcilerWatch } from '../../../../client/reconciler.ts';
import type { Client, KindMap, KindName, ReconcileResult } from '../../../../client/types.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import {
  AUTHOR_ANNOTATION,
  apiVersionOf,
  type ExperimentKind,
  IGNORE_BUDGETS_ANNOTATION,
  REPLACE_ANNOTATION,
  SEED_ANNOTATION,
} from '../../kinds/kinds.ts';
import type { Experiment } from '../../kinds/status.ts';
import { GUARDS_ANNOTATION } from '../../kinds/status-check.ts';

type Draft = {
  readonly kind: ExperimentKind;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly spec: unknown;
};

/** The annotations that a child inherits: the author, and the settings for how experiments run. */
const INHERITED = [
  AUTHOR_ANNOTATION,
  SEED_ANNOTATION,
  IGNORE_BUDGETS_ANNOTATION,
  REPLACE_ANNOTATION,
  GUARDS_ANNOTATION,
];
const REFUSALS = [400, 403, 422];
/** The longest wait before a due time is computed again, since the wall clock may be adjusted. */
const REQUEUE_MS_MAX = 600_000;

/** Builds an object whose controller is `parent`, and which inherits the parent's author. */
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

/**
 * Shortens a name to `length` characters, so that it is valid as a label value or as a part of a
 * name.
 */
export function namePart(name: string, length: number): string {
  return name.slice(0, length).replace(/[.-]+$/, '');
}

/**
 * Creates the child unless it exists. Returns the error message if the API refuses it for good, and
 * throws if a retry may help.
 */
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

/** True for an API error that a retry would get too. */
export function isRefusal(error: unknown): error is ApiError {
  return error instanceof ApiError && REFUSALS.includes(error.status.code);
}

/** Returns a watch on `kind` that enqueues each object's controller, if that is a `parentKind`. */
export function childWatch(kind: KindName, parentKind: ExperimentKind): ReconcilerWatch {
  const keys = (child: KubeObject) => {
    const parent = controllerOf(child);
    return parent?.kind === parentKind ? [`${child.metadata.namespace}/${parent.name}`] : [];
  };
  return { kind, keys } as ReconcilerWatch;
}

/**
 * The result for a reconcile that must run again after `afterMs` of wall-clock time. Undefined
 * means that it need not run again.
 */
export function requeueAfter(afterMs: number | undefined): ReconcileResult {
  if (afterMs === undefined) return { kind: 'done' };
  return { kind: 'again', afterMs: Math.max(1, Math.min(afterMs, REQUEUE_MS_MAX)) };
}
