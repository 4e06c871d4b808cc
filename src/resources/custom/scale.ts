/** The scale subresource of custom resources: JSON paths locate its fields. */

import { isJsonNumber } from '../../lib/exact-json.ts';
import { invalid } from '../common/field-errors.ts';
import { INT32_MAX } from '../common/values-validation.ts';
import type { CustomResourceSubresourceScale } from '../generated/kinds.ts';
import type { FieldError, KubeObject, ScaleDeclaration } from '../types.ts';
import { fieldNames, firstAt, parseJsonPath } from './json-path.ts';

type Json = Record<string, unknown>;

/** Reads and writes the fields at `paths`. */
export function customScale(paths: CustomResourceSubresourceScale): ScaleDeclaration {
  const spec = parseJsonPath(paths.specReplicasPath) ?? [];
  const status = parseJsonPath(paths.statusReplicasPath) ?? [];
  const selector = parseJsonPath(paths.labelSelectorPath ?? '') ?? [];
  const count = (value: unknown) => (typeof value === 'number' ? Math.trunc(value) : 0);
  return {
    getReplicas: (object) => count(firstAt(object, spec)),
    setReplicas: (object, replicas) => setAt(object as unknown as Json, fieldNames(spec), replicas),
    getStatusReplicas: (object) => count(firstAt(object, status)),
    getSelector: (object) => {
      const value = selector.length === 0 ? undefined : firstAt(object, selector);
      return typeof value === 'string' ? value : '';
    },
  };
}

/** Validates the replicas in spec and status, which must fit into a Scale. */
export function replicaErrors(
  { specReplicasPath, statusReplicasPath }: CustomResourceSubresourceScale,
  object: KubeObject,
): FieldError[] {
  return [specReplicasPath, statusReplicasPath].flatMap((path) => {
    const found = firstAt(object, parseJsonPath(path) ?? []);
    if (!isJsonNumber(found)) return [];
    if (found < 0) return [invalid(path, found, 'should be a non-negative integer')];
    if (found <= INT32_MAX) return [];
    return [invalid(path, found, `should be less than or equal to ${INT32_MAX}`)];
  });
}

function setAt(object: Json, names: readonly string[] = [], value: unknown): void {
  const last = names.at(-1);
  if (last === undefined) return;
  let holder = object;
  for (const name of names.slice(0, -1)) {
    const inner = holder[name];
    if (typeof inner !== 'object' || inner === null) holder[name] = {};
    holder = holder[name] as Json;
  }
  holder[last] = value;
}
