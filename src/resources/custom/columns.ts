/** `additionalPrinterColumns` of custom resources, and their cells. */

import { isJsonNumber } from '../../lib/exact-json.ts';
import { AGE_COLUMN, NAME_COLUMN } from '../common/columns.ts';
import { ageOf } from '../common/human-duration.ts';
import type { CustomResourceColumnDefinition } from '../generated/kinds.ts';
import type { Cell, Column, KubeObject } from '../types.ts';
import { firstAt, parseJsonPath } from './json-path.ts';

export type CustomColumns = {
  readonly columns: readonly Column[];
  readonly cells: (object: KubeObject, nowMs: number) => readonly Cell[];
};

type CellOf = (object: KubeObject, nowMs: number) => Cell;

/** Name and the declared columns; name and age if none are declared. */
export function customColumns(
  definitions: readonly CustomResourceColumnDefinition[] = [],
): CustomColumns {
  if (definitions.length === 0) {
    return {
      columns: [NAME_COLUMN, { ...AGE_COLUMN, type: 'date' }],
      cells: ({ metadata }, nowMs) => [metadata.name, ageOf(metadata.creationTimestamp, nowMs)],
    };
  }
  const cells = definitions.map(cellOf);
  return {
    columns: [NAME_COLUMN, ...definitions.map(columnOf)],
    cells: (object, nowMs) => [object.metadata.name, ...cells.map((cell) => cell(object, nowMs))],
  };
}

function columnOf(definition: CustomResourceColumnDefinition): Column {
  const { name, type, format, description, priority = 0, jsonPath } = definition;
  return {
    name,
    type: type as Column['type'],
    ...(format === undefined ? {} : { format }),
    description:
      description ?? `Custom resource definition column (in JSONPath format): ${jsonPath}`,
    priority: priority as Column['priority'],
  };
}

function cellOf({ jsonPath, type }: CustomResourceColumnDefinition): CellOf {
  const path = parseJsonPath(jsonPath);
  if (path === undefined) return () => null;
  return (object, nowMs) => {
    const value = firstAt(object, path);
    return value === undefined || value === null ? null : formatValue(value, type, nowMs);
  };
}

/** A value whose type differs from the column's is not shown. */
function formatValue(value: unknown, type: string, nowMs: number): Cell {
  switch (type) {
    case 'integer':
      if (typeof value === 'bigint') return value;
      return typeof value === 'number' ? Math.trunc(value) : null;
    case 'number':
      return isJsonNumber(value) ? Number(value) : null;
    case 'boolean':
      return typeof value === 'boolean' ? value : null;
    case 'date':
      if (typeof value !== 'string') return null;
      return Number.isNaN(Date.parse(value)) ? '<unknown>' : ageOf(value, nowMs);
    default:
      return typeof value === 'string' ? value : JSON.stringify(value);
  }
}
