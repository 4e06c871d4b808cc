/** The patches of each type that make an edit. */

import { isRecord } from '../../../../src/lib/is-record.ts';
import type { Random } from '../../../../src/lib/random.ts';
import { changed, escaped } from '../changes.ts';
import type { Edit } from './edits.ts';

const stepsOf = (pointer: string): readonly string[] =>
  pointer
    .split('/')
    .slice(1)
    .map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'));

export function jsonPatch(random: Random, object: object, { pointer, value }: Edit): unknown {
  const former = stepsOf(pointer).reduce<unknown>(memberOf, object);
  const operations: object[] = [];
  if (former !== undefined && random.chance(0.2)) {
    operations.push({ op: 'test', path: pointer, value: former });
  }
  const op = former === undefined || random.chance(0.2) ? 'add' : 'replace';
  operations.push(
    value === undefined ? { op: 'remove', path: pointer } : { op, path: pointer, value },
  );
  if (random.chance(0.1)) {
    operations.push({ op: random.pick(['copy', 'move']), from: pointer, path: pointer });
  }
  return operations;
}

/** A list is sent whole. */
export const mergePatch = (object: object, edit: Edit): unknown =>
  nested(changed(object, edit), stepsOf(edit.pointer), '', () => undefined);

/** Of a list with a merge key only the edited item is sent, now and then with a directive. */
export function strategicPatch(random: Random, object: object, edit: Edit): unknown {
  return nested(changed(object, edit), stepsOf(edit.pointer), '', (pointer, item, patch) => {
    const key = edit.mergeKeys.get(pointer);
    if (key === undefined || !isRecord(item) || !isRecord(patch)) return undefined;
    const named = { [key]: item[key], ...patch };
    if (random.chance(0.85)) return [named];
    return random.pick([
      [{ [key]: item[key], $patch: 'delete' }],
      [item, { $patch: 'replace' }],
      [{ ...named, $retainKeys: Object.keys(named) }],
    ]);
  });
}

/** The patch of the list at `pointer`, from an item and its patch; undefined sends the whole list. */
type ListPatch = (pointer: string, item: unknown, patch: unknown) => unknown;

/** The part of `value` that leads to the edited place. */
function nested(
  value: unknown,
  steps: readonly string[],
  pointer: string,
  ofList: ListPatch,
): unknown {
  const [step, ...rest] = steps;
  if (step === undefined) return value ?? null;
  const member = memberOf(value, step);
  const patch = nested(member, rest, `${pointer}/${escaped(step)}`, ofList);
  return Array.isArray(value) ? (ofList(pointer, member, patch) ?? value) : { [step]: patch };
}

const memberOf = (value: unknown, step: string): unknown =>
  (value as Readonly<Record<string, unknown>> | undefined)?.[step];
