/** Builds the commands of remedies. Users paste them into a shell, so every word is quoted. */

import type { ObjectPatch, ObjectRef } from '../../../contracts/diagnostics.ts';
import { shellQuote } from '../../../lib/shell-quote.ts';
import { groupOf } from './refs.ts';

/** Groups whose kinds kubectl finds by their bare names, whatever definitions a cluster has. */
const BUILT_IN_GROUP =
  /^([a-z]*|(networking|storage|apiregistration|admissionregistration)\.k8s\.io)$/;

/** Joins words to a command for a POSIX shell. */
export function shell(...words: readonly string[]): string {
  return words.map(shellQuote).join(' ');
}

/** `kubectl -n shop set image deployment/web ...`; `verb` may have several words. */
export function kubectl(verb: string, object: ObjectRef, ...rest: readonly string[]): string {
  const group = groupOf(object);
  const kind = object.kind.toLowerCase() + (BUILT_IN_GROUP.test(group) ? '' : `.${group}`);
  const scope = object.namespace ? ['-n', object.namespace] : [];
  return shell('kubectl', ...scope, ...verb.split(' '), `${kind}/${object.name}`, ...rest);
}

/** A kubectl command without an existing object, in a namespace. */
export function kubectlIn(namespace: string | undefined, ...words: readonly string[]): string {
  return shell('kubectl', '-n', namespace ?? 'default', ...words);
}

/** `kubectl patch`. A strategic patch merges lists by key; custom resources take none. */
export function kubectlPatch(
  object: ObjectRef,
  patch: object,
  type: 'merge' | 'strategic' | 'json' = 'merge',
): string {
  return kubectl('patch', object, `--type=${type}`, '-p', JSON.stringify(patch));
}

/** The parts of a remedy that patches an object: the command, and the patch for the console. */
export function patching(
  object: ObjectRef,
  body: object,
  type: ObjectPatch['type'] = 'merge',
): { readonly command: string; readonly patch: ObjectPatch } {
  return { command: kubectlPatch(object, body, type), patch: { object, type, body } };
}
