/** What a failed StatusCheck does to the experiments that it guards. */

import { metadataInformer } from '../../../../../agents/cluster/common/cluster-kinds.ts';
import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { isNotFound } from '../../../../client/errors.ts';
import { keyOf } from '../../../../client/keys.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { ABORT_ANNOTATION } from '../../kinds/game-day.ts';
import {
  CHAOS_KINDS,
  type ExperimentKind,
  PAUSE_ANNOTATION,
  PAUSED_KINDS,
} from '../../kinds/kinds.ts';
import { isFinished } from '../../kinds/status.ts';
import {
  ABORTED_BY_ANNOTATION,
  GUARDS_ANNOTATION,
  type StatusCheck,
} from '../../kinds/status-check.ts';
import { ABORT_WORKFLOW_ANNOTATION } from '../../kinds/workflow.ts';
import { isRefusal } from '../common/children.ts';

/**
 * Aborts every unfinished object that the check guards. It is idempotent, and rejects if a retry
 * may help. A refused patch does not stop the other aborts, because a user in any namespace can
 * make the check guard an object that cannot be patched.
 */
export async function abortGuarded(
  context: ControllerContext,
  check: StatusCheck,
  failure: string,
): Promise<void> {
  const errors: unknown[] = [];
  for (const kind of PAUSED_KINDS) {
    const informer = metadataInformer(context.client, CHAOS_KINDS[kind]);
    await informer.whenSynced(context.signal);
    for (const object of informer.scan()) {
      if (!isGuardedBy(object, check) || isFinished(object)) continue;
      await abort(context, object, { kind, check, failure }).catch((error) => errors.push(error));
    }
  }
  if (errors.length > 0) throw errors[0];
}

async function abort(
  { client, events }: ControllerContext,
  object: KubeObject,
  { kind, check, failure }: { kind: ExperimentKind; check: StatusCheck; failure: string },
): Promise<void> {
  const { namespace, uid, annotations = {} } = object.metadata;
  // Objects in other namespaces do not get the cause: their readers may not be allowed to read the
  // check.
  const cause = namespace === check.metadata.namespace ? `: ${failure}` : '';
  const message = `StatusCheck ${keyOf(check)} failed${cause}`;
  const [name, value] = abortAnnotationOf(kind, message);
  if (annotations[name] === value) return;
  const marks = { [name]: value, [ABORTED_BY_ANNOTATION]: keyOf(check) };
  const body = { metadata: { uid, annotations: marks } };
  try {
    await client.patch(CHAOS_KINDS[kind], object.metadata, { type: 'merge', body });
    events.event(object, 'Warning', 'Aborted', message);
  } catch (error) {
    if (isNotFound(error)) return;
    if (!isRefusal(error)) throw error;
    const text = `${message}. The abort was refused, so delete this ${kind}: ${error.message}`;
    events.event(object, 'Warning', 'AbortFailed', text);
  }
}

function abortAnnotationOf(kind: ExperimentKind, message: string): readonly [string, string] {
  if (kind === 'GameDay') return [ABORT_ANNOTATION, message];
  return [kind === 'Workflow' ? ABORT_WORKFLOW_ANNOTATION : PAUSE_ANNOTATION, 'true'];
}

/**
 * An object that names StatusChecks in its annotation is guarded by exactly those. Otherwise all
 * checks of its namespace guard it, unless it has a parent, such as a Workflow, which is aborted
 * instead.
 */
function isGuardedBy({ metadata }: KubeObject, check: StatusCheck): boolean {
  const { namespace, annotations, ownerReferences = [] } = metadata;
  const named = annotations?.[GUARDS_ANNOTATION];
  if (named === undefined) {
    const hasParent = ownerReferences.some(({ kind }) => PAUSED_KINDS.some((one) => one === kind));
    return namespace === check.metadata.namespace && !hasParent;
  }
  const keys = named.split(',').map((text) => text.trim());
  return keys.some((key) => (key.includes('/') ? key : `${namespace}/${key}`) === keyOf(check));
}
