/**
 * The installation instructions of CSI drivers create the CustomResourceDefinitions for snapshots
 * with `kubectl create`, which would fail because Skein preinstalls them. Such a create therefore
 * replaces Skein's own definition, and the existing objects are kept.
 */

import { PREINSTALLED_LABEL } from '../../resources/apiextensions/preinstalled.ts';
import type { CustomResourceDefinition } from '../../resources/generated/kinds.ts';
import { SNAPSHOT_KINDS } from '../../resources/storage/volume-snapshot.ts';
import type { VerbRequest } from '../admission/types.ts';
import { outlineOf } from '../custom/outline.ts';
import { keyFor } from '../objects/keys.ts';
import type { ObjectAnswer } from '../types.ts';
import { updateObject } from './update.ts';

/**
 * Handles a create as an update if it names a preinstalled snapshot definition. Returns undefined
 * for any other create.
 */
export function maybeReplacePreinstalled(
  request: VerbRequest,
  body: unknown,
): Promise<ObjectAnswer> | undefined {
  const { verbs, target } = request;
  if (target.kind.group !== 'apiextensions.k8s.io') return undefined;
  // The body is not validated yet.
  const wanted = (body ?? {}) as Partial<CustomResourceDefinition>;
  const name = Object.values(SNAPSHOT_KINDS).find((one) => one === wanted.metadata?.name);
  const versions = wanted.spec?.versions;
  // Require version v1: the schema of an older release of the definition could prune fields of
  // existing snapshots.
  const hasV1 = Array.isArray(versions) && versions.some((version) => version?.name === 'v1');
  if (name === undefined || !hasV1 || wanted.metadata?.labels?.[PREINSTALLED_LABEL])
    return undefined;
  const stored = verbs.store.get(keyFor(target, name));
  if (stored === undefined) return undefined;
  const { labels, deletionTimestamp, resourceVersion } = outlineOf(stored).metadata;
  if (labels?.[PREINSTALLED_LABEL] === undefined || deletionTimestamp) return undefined;
  const update = { ...wanted, metadata: { ...wanted.metadata, resourceVersion } };
  return updateObject({ ...request, target: { ...target, name } }, update).then((answer) => ({
    ...answer,
    code: 201,
  }));
}
