/**
 * Tables for `kubectl get`. The server knows the columns of each kind; a row carries its cells and,
 * by includeObject, nothing, the metadata or the whole object.
 */

import { parseJson } from '../../lib/exact-json.ts';
import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../../resources/common/columns.ts';
import type { Scale } from '../../resources/generated/kinds.ts';
import type { Column, KubeObject, ResourceKind } from '../../resources/types.ts';
import { resourcePrefix } from '../../store/keys.ts';
import type { StoredObject, StoreReader } from '../../store/types.ts';
import { badRequest } from '../status.ts';

export type IncludeObject = 'None' | 'Metadata' | 'Object';

/** The parts of a stored object that a table needs. */
export type TableItem = Pick<StoredObject, 'bytes' | 'glance'>;

export type TableOptions<Item extends TableItem = StoredObject> = {
  readonly kind: Pick<ResourceKind, 'columns' | 'cells' | 'custom'>;
  readonly metaVersion: 'v1' | 'v1beta1';
  readonly include: IncludeObject;
  readonly nowMs: number;
  /** The JSON of an object in the requested version. */
  readonly bytesOf: (item: Item) => Buffer;
};

const SCALES: TableOptions['kind'] = {
  columns: [
    { ...NAME_COLUMN, format: '' },
    column('Desired', 'How many there should be.', 'integer'),
    column('Available', 'How many there are.', 'integer'),
    AGE_COLUMN,
  ],
  cells: (object, nowMs) => {
    const { metadata, spec, status } = object as Scale;
    return [metadata.name, spec.replicas ?? 0, status?.replicas ?? 0, ageCell(object, nowMs)];
  },
};

/** The includeObject parameter; default Metadata. */
export function includeObjectOf(value: string | undefined): IncludeObject {
  if (value === undefined || value === '') return 'Metadata';
  if (value === 'None' || value === 'Metadata' || value === 'Object') return value;
  throw badRequest(
    `Unable to convert to Table as requested: includeObject: Invalid value: ${JSON.stringify(value)}: must be 'Metadata', 'Object', 'None', or empty`,
  );
}

/**
 * The columns and cells of a kind, with its optional column if the cluster has objects of the
 * resource `shownWith`. The choice does not depend on the rows, so that all pages of a list and the
 * watch after it have the same columns.
 */
export function tableKindOf(
  kind: ResourceKind,
  store: Pick<StoreReader, 'count'>,
): TableOptions['kind'] {
  if (kind.optionalColumn === undefined) return kind;
  const { annotation, shownWith, ...added } = kind.optionalColumn;
  if (store.count(resourcePrefix(shownWith.group, shownWith.plural)) === 0) return kind;
  return {
    columns: [...kind.columns, added],
    cells: (object, nowMs) => [
      ...kind.cells(object, nowMs),
      object.metadata.annotations?.[annotation] || '<none>',
    ],
  };
}

/** Everything before the rows; `metadata` is the list's metadata as JSON. */
export function tableHead(
  options: Pick<TableOptions, 'kind' | 'metaVersion'>,
  metadata: string,
  withColumns: boolean,
): string {
  const columns = withColumns ? columnsJson(options.kind) : 'null';
  return `{"kind":"Table","apiVersion":"meta.k8s.io/${options.metaVersion}","metadata":${metadata},"columnDefinitions":${columns},"rows":[`;
}

/** The end of a Table's JSON, after its rows. */
const TABLE_TAIL = ']}';

/** One row. */
export function tableRow<Item extends TableItem>(options: TableOptions<Item>, item: Item): string {
  const object = shownObject(options, item);
  const cells = JSON.stringify(options.kind.cells(object, options.nowMs));
  switch (options.include) {
    case 'None':
      return `{"cells":${cells},"object":null}`;
    case 'Metadata':
      return `{"cells":${cells},"object":${metadataOf(object, options.metaVersion)}}`;
    case 'Object':
      return `{"cells":${cells},"object":${options.bytesOf(item).toString()}}`;
  }
}

/** Columns of a custom resource are those of one version; all others are of the storage version. */
function shownObject<Item extends TableItem>(
  { kind, bytesOf }: TableOptions<Item>,
  item: Item,
): KubeObject {
  const bytes = kind.custom === undefined ? item.bytes : bytesOf(item);
  return bytes === item.bytes
    ? (item.glance() as KubeObject)
    : (parseJson(bytes.toString('utf8')) as KubeObject);
}

/** A whole table with the given rows. */
export function table<Item extends TableItem>(
  options: TableOptions<Item>,
  items: readonly Item[],
  metadata: string,
  withColumns = true,
): Buffer {
  const rows = items.map((item) => tableRow(options, item));
  return Buffer.from(`${tableHead(options, metadata, withColumns)}${rows.join(',')}${TABLE_TAIL}`);
}

/** An object reduced to its metadata, as JSON. */
export function partialMetadata(item: StoredObject, metaVersion: 'v1' | 'v1beta1'): string {
  return metadataOf(item.glance() as KubeObject, metaVersion);
}

function metadataOf({ metadata }: KubeObject, metaVersion: string): string {
  return `{"kind":"PartialObjectMetadata","apiVersion":"meta.k8s.io/${metaVersion}","metadata":${JSON.stringify(metadata)}}`;
}

const columnsOf = new WeakMap<TableOptions['kind'], string>();

function columnsJson(kind: TableOptions['kind']): string {
  let json = columnsOf.get(kind);
  if (json === undefined) {
    json = JSON.stringify(kind.columns.map(columnDefinition));
    columnsOf.set(kind, json);
  }
  return json;
}

function columnDefinition(column: Column) {
  const { name, type, format, description, priority } = column;
  return { name, type, format: format ?? '', description, priority };
}

/** The table of one Scale, given as its JSON, since it is computed, not stored. */
export function scaleTable(options: Omit<TableOptions, 'kind' | 'bytesOf'>, bytes: Buffer): Buffer {
  const scale = JSON.parse(bytes.toString()) as KubeObject;
  const { resourceVersion } = scale.metadata;
  const rows = { ...options, kind: SCALES, bytesOf: () => bytes };
  return table(rows, [{ bytes, glance: () => scale }], JSON.stringify({ resourceVersion }));
}
