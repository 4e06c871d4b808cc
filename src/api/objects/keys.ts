/** Names of objects, given or generated, and their keys in the store. */

import type { Random } from '../../lib/random.ts';
import { namespacePrefix, objectKey, resourcePrefix } from '../../store/keys.ts';
import type { Key } from '../../store/types.ts';
import { badRequest } from '../status.ts';
import type { Target } from '../types.ts';

/** Letters and digits that cannot spell a word, nor be confused with one another. */
const ALPHABET = 'bcdfghjklmnpqrstvwxz2456789';
const SUFFIX_LENGTH = 5;
const NAME_LENGTH_MAX = 63;

/** The key of the object `name` of the target's kind and namespace. */
export function keyFor(target: Target, name: string): Key {
  const { group, plural, namespaced } = target.kind;
  if (!namespaced) return objectKey({ group, plural, name });
  const { namespace } = target;
  if (namespace === undefined || namespace === '') {
    throw badRequest('an empty namespace may not be set when a resource name is provided');
  }
  return objectKey({ group, plural, namespace, name });
}

/** The key prefix of all objects that the target covers. */
export function prefixFor(target: Target): string {
  const { group, plural, namespaced } = target.kind;
  if (namespaced && target.namespace !== undefined && target.namespace !== '') {
    return namespacePrefix(group, plural, target.namespace);
  }
  return resourcePrefix(group, plural);
}

/** The target's name; throws 400 if it is absent. */
export function requiredName(target: Target): string {
  if (target.name === undefined || target.name === '') throw badRequest('name must be provided');
  return target.name;
}

/** `base` (truncated to fit) and five random characters. */
export function generateName(base: string, random: Random): string {
  let suffix = '';
  for (let at = 0; at < SUFFIX_LENGTH; at++) {
    suffix += ALPHABET[random.int(0, ALPHABET.length - 1)];
  }
  return base.slice(0, NAME_LENGTH_MAX - SUFFIX_LENGTH) + suffix;
}
