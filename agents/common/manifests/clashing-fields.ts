/**
 * An apply keeps what others have set, and the API may refuse that together with the manifest. Pure.
 *
 * - After somebody has edited the key of a list's item, such as the port of a Service, the
 *   manifest's item is added beside the edited one.
 * - The defaults of `rollingUpdate` stay when the manifest chooses a strategy that forbids them.
 */

import { ApiError } from '../../../src/client/errors.ts';
import { isRecord } from '../../../src/lib/is-record.ts';
import { setMember } from '../../../src/lib/merge-json.ts';

/**
 * Returns a merge patch that replaces the clashing fields that an Invalid `error` names. Returns
 * undefined if the error also names a field that such a patch cannot fix.
 */
export function clashingFields(error: unknown, body: object): unknown {
  if (!(error instanceof ApiError) || error.reason !== 'Invalid') return undefined;
  let patch: Record<string, unknown> | undefined;
  for (const { field = '' } of error.status.details?.causes ?? []) {
    const path = field.replace(/\[.*/s, '').split('.');
    const name = path.pop() ?? '';
    const parent = path.reduce<unknown>((at, step) => (isRecord(at) ? at[step] : undefined), body);
    const replacement = isRecord(parent) ? replacementIn(parent, name) : undefined;
    if (replacement === undefined) return undefined;
    patch ??= {};
    let at = patch;
    for (const step of path) {
      if (!Object.hasOwn(at, step)) setMember(at, step, {});
      at = at[step] as Record<string, unknown>;
    }
    Object.assign(at, replacement);
  }
  return patch;
}

function replacementIn(parent: Record<string, unknown>, name: string): object | undefined {
  const value = parent[name];
  if (Array.isArray(value)) return { [name]: structuredClone(value) };
  const isLeftOver = name === 'rollingUpdate' && !value && typeof parent['type'] === 'string';
  return isLeftOver ? { type: parent['type'], rollingUpdate: null } : undefined;
}
