/** Tells which field the cursor is in. It goes by indentation: half-typed YAML does not parse. */

import type { KindRef } from '../../api/types.ts';
import type { Path } from './schema.ts';

type Cursor = {
  /** The apiVersion and kind of the YAML document that the cursor is in. */
  readonly of: KindRef;
  /** The mapping that the line belongs to. */
  readonly parent: Path;
  /** The line's key, once it has its colon. */
  readonly key: string | undefined;
  readonly inValue: boolean;
};

const SEPARATOR = /^---.*$/m;
const LINE = /^( *)((?:- +)*)(?:["']?([^\s"'#][^\s"']*?)["']?:(?= |$))?/;

/** The place of `offset` in `text`. */
export function cursorAt(text: string, offset: number): Cursor {
  const before = text.slice(0, offset).split(SEPARATOR).pop() ?? '';
  const after = text.slice(offset).split(SEPARATOR, 1)[0] ?? '';
  const top = (name: string) =>
    new RegExp(`^${name}: *["']?([\\w./-]+)`, 'm').exec(before + after)?.[1] ?? '';
  const [typed = '', ...above] = before.split('\n').reverse();
  const line = partsOf(typed + after.split('\n', 1)[0]);
  const parent: (string | number)[] = Array(line.dashes).fill(0);
  let { indent } = line;
  let inList = line.dashes > 0;
  for (const { key, column, ...outer } of above
    .filter((one) => /^ *[^ #]/.test(one))
    .map(partsOf)) {
    // The dashes of a list may stand in the column of its key.
    if (key !== undefined && (column < indent || (inList && column === indent))) {
      parent.unshift(key);
      [indent, inList] = [column, false];
    }
    if (outer.dashes > 0 && outer.indent < indent) {
      parent.unshift(...Array(outer.dashes).fill(0));
      [indent, inList] = [outer.indent, true];
    }
  }
  const of = { apiVersion: top('apiVersion'), kind: top('kind') };
  return { of, parent, key: line.key, inValue: partsOf(typed).key !== undefined };
}

function partsOf(line: string) {
  const [, spaces = '', dashes = '', key] = LINE.exec(line) ?? [];
  const indent = spaces.length;
  return { indent, column: indent + dashes.length, dashes: dashes.split('-').length - 1, key };
}
