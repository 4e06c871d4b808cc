/**
 * Decodes a source map (ECMA-426) into the rows of the position table that the product ships
 * instead.
 */

import type { PositionRow } from '../../../src/lib/position-table.ts';

type SourceMap = { readonly sources: readonly string[]; readonly mappings: string };

const BASE64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';

/** Returns a row for the start of each built line, and for each change of the source line in it. */
export function positionRows(sourceMap: string): PositionRow[] {
  const { sources, mappings } = JSON.parse(sourceMap) as SourceMap;
  const rows: PositionRow[] = [];
  // Each field of a segment is a delta from the previous segment. Only the column is reset on each
  // line.
  let [sourceIndex, sourceLine] = [0, 1];
  for (const [index, segments] of mappings.split(';').entries()) {
    const line = index + 1;
    let column = 1;
    for (const segment of segments.split(',')) {
      const [columns = 0, files, lines = 0] = decodeNumbers(segment);
      column += columns;
      if (files === undefined) continue;
      sourceIndex += files;
      sourceLine += lines;
      if (rows.at(-1)?.line === line && files === 0 && lines === 0) continue;
      rows.push({ line, column, source: sources[sourceIndex] ?? '', sourceLine });
    }
  }
  return rows;
}

/** Base64 VLQ: five bits a digit, the lowest first; the lowest bit of a number is its sign. */
function decodeNumbers(segment: string): number[] {
  const numbers: number[] = [];
  let [value, shift] = [0, 0];
  for (const character of segment) {
    const digit = BASE64.indexOf(character);
    value |= (digit & 31) << shift;
    shift += 5;
    if (digit & 32) continue;
    numbers.push(value & 1 ? -(value >> 1) : value >> 1);
    value = shift = 0;
  }
  return numbers;
}
