/**
 * Reads and writes fields.tsv, which records how Skein treats every field of the served types (its
 * "verdict"). Each line has a type, a verdict, and the fields with that verdict. Developers decide
 * the verdicts; the generator only adds and removes fields.
 */
import { readFileSync } from 'node:fs';
import type { SchemaTable } from '../../src/resources/common/schema.ts';
import { ROOTS } from './roots.ts';
import { refsOf } from './schema.ts';

const VERDICTS = [
  /** Skein acts on the field, or writes it, as Kubernetes does. */
  'obeyed',
  /** Kubernetes itself only stores the field, for people or other programs, and so does Skein. */
  'stored',
  /** A write that sets the field gets a warning. */
  'warned',
  /** A write that sets the field is refused. */
  'refused',
  /** Part of a status that Kubernetes fills in and Skein does not. */
  'unreported',
  /** New in the schema. The gate fails until someone chooses a verdict. */
  'undecided',
] as const;

export type Verdict = (typeof VERDICTS)[number];

export type FieldRow = {
  /** The schema's name of the type. */
  readonly type: string;
  readonly field: string;
  readonly verdict: Verdict;
  /** A root type, and the path of fields that leads from that type to this field. */
  readonly root: string;
  readonly path: readonly string[];
};

export const FIELD_TABLE = new URL('fields.tsv', import.meta.url);

/**
 * If a field has one of these verdicts, its nested fields get verdicts of their own. With any other
 * verdict, the nested fields share their parent's.
 */
const DESCENDS: ReadonlySet<Verdict> = new Set(['obeyed', 'stored']);

/** The fields of `schema` that can be reached from a served kind, with the table's verdicts. */
export function readFieldTable(schema: SchemaTable): FieldRow[] {
  const verdicts = parse(readFileSync(FIELD_TABLE, 'utf8'));
  const reached = new Map(ROOTS.map((root) => [root, { root, path: [] as string[] }]));
  const rows: FieldRow[] = [];
  for (const [type, { root, path }] of reached) {
    for (const [field, shape] of Object.entries(schema[type]?.fields ?? {})) {
      const verdict = verdicts.get(`${shortName(type)}.${field}`) ?? 'undecided';
      rows.push({ type, field, verdict, root, path: [...path, field] });
      if (!DESCENDS.has(verdict)) continue;
      for (const ref of refsOf(shape)) {
        if (!reached.has(ref)) reached.set(ref, { root, path: [...path, field] });
      }
    }
  }
  return rows;
}

/** The text of the table. */
export function renderFieldTable(rows: readonly FieldRow[]): string {
  const groups = Map.groupBy(rows, ({ type, verdict }) => `${shortName(type)}\t${verdict}`);
  const lines = [...groups].map(([head, group]) => {
    const fields = group.map(({ field }) => field).sort();
    return `${head}\t${fields.join(' ')}\n`;
  });
  return lines.sort().join('');
}

/** `core.v1.Pod`. */
const shortName = (type: string): string => type.split('.').slice(-3).join('.');

function parse(text: string): Map<string, Verdict> {
  const verdicts = new Map<string, Verdict>();
  for (const line of text.split('\n').filter(Boolean)) {
    const [type, word, fields = ''] = line.split('\t');
    const verdict = VERDICTS.find((one) => one === word);
    if (verdict === undefined) throw new Error(`fields.tsv: ${type} has no verdict of ${VERDICTS}`);
    for (const field of fields.split(' ')) {
      if (verdicts.has(`${type}.${field}`))
        throw new Error(`fields.tsv: ${type}.${field} is there twice`);
      verdicts.set(`${type}.${field}`, verdict);
    }
  }
  return verdicts;
}
