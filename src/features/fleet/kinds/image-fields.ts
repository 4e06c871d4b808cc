/** Finds the images that a manifest of any kind names. Pure. */

import { isRecord } from '../../../lib/is-record.ts';

/**
 * A field that names an image. `holder` is the object with the field: `holder[nameKey] === name`.
 */
type ImageField = {
  readonly name: string;
  readonly holder: Record<string, unknown>;
  readonly nameKey: string;
  /** The key of the pull policy in `holder`. Undefined if its schema may have no such field. */
  readonly policyKey: string | undefined;
};

const CONTAINER_LISTS = ['containers', 'initContainers'];

/**
 * Returns every field named `image` at any depth below `spec`, which also covers custom kinds, and
 * the `reference` of image volumes.
 */
export function imageFieldsOf(object: unknown): ImageField[] {
  return isRecord(object) ? [...fieldsBelow(object.spec, 'spec')] : [];
}

function* fieldsBelow(value: unknown, key: string): Generator<ImageField> {
  if (Array.isArray(value)) {
    for (const item of value) yield* fieldsBelow(item, key);
    return;
  }
  if (!isRecord(value) || ['metadata', 'selector', 'nodeSelector', 'matchLabels'].includes(key))
    return;
  if (typeof value.image === 'string') {
    const hasPolicy = CONTAINER_LISTS.includes(key) || 'imagePullPolicy' in value;
    const policyKey = hasPolicy ? 'imagePullPolicy' : undefined;
    yield { name: value.image, holder: value, nameKey: 'image', policyKey };
  }
  if (key === 'image' && typeof value.reference === 'string') {
    yield { name: value.reference, holder: value, nameKey: 'reference', policyKey: 'pullPolicy' };
  }
  for (const [name, child] of Object.entries(value)) yield* fieldsBelow(child, name);
}
