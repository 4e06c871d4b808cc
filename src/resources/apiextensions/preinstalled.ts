/**
 * CustomResourceDefinitions that Skein installs by default, such as those of the Gateway API. A
 * user must be able to replace them with definitions from any release of the same project.
 */

import { sameJson } from '../common/equality.ts';
import type { CustomResourceDefinition } from '../generated/kinds.ts';
import type { KubeObject } from '../types.ts';

/**
 * Marks a preinstalled definition, or a custom object that is installed along with it. The
 * controller that installs a definition changes the label's value whenever it changes the spec.
 */
export const PREINSTALLED_LABEL = 'skein.io/preinstalled';

/**
 * True if Skein itself is writing a preinstalled object. The API skips validation of such writes,
 * which tests cover instead: compiling the rules and patterns would permanently take 5 MiB on the
 * first node of every cluster.
 */
export function isPreinstalling(
  user: { readonly name: string },
  { metadata }: KubeObject,
): boolean {
  return user.name === 'system:apiserver' && metadata.labels?.[PREINSTALLED_LABEL] !== undefined;
}

/**
 * Hands a preinstalled definition over to the user if this update is a user's change of its spec.
 * Removes `PREINSTALLED_LABEL`, and drops the entries of `status.storedVersions` that the new spec
 * lacks. Stored objects need no migration for that, because the versions of a preinstalled
 * definition differ only in their apiVersion. Mutates `definition`.
 */
export function handOverPreinstalled(
  definition: CustomResourceDefinition,
  old: CustomResourceDefinition,
): void {
  const before = old.metadata.labels?.[PREINSTALLED_LABEL];
  if (before === undefined) return;
  const { metadata, spec, status } = definition;
  const { [PREINSTALLED_LABEL]: label = before, ...labels } = metadata.labels ?? {};
  if (label !== before || sameJson(spec, old.spec)) return;
  if (Object.keys(labels).length > 0) metadata.labels = labels;
  else delete metadata.labels;
  const storedVersions = status?.storedVersions?.filter((stored) =>
    spec.versions.some(({ name }) => name === stored),
  );
  definition.status = { ...status, storedVersions };
}
