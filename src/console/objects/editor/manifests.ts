/**
 * Converts between objects and YAML or JSON text. Scalars are read as kubectl reads them: `0400` is
 * octal, `yes` is true, and an integer keeps all its digits. src/lib/kubernetes-yaml.ts does the
 * same but needs Node.js; a test checks that the two agree.
 */

import {
  type Document,
  isMap,
  isNode,
  isScalar,
  isSeq,
  parse,
  parseAllDocuments,
  type ScalarTag,
  stringify,
  type Tags,
} from 'yaml';
import { messageOf } from '../../api/errors.ts';
import { isFields } from '../common/values.ts';

/** An error, and the offsets of the text that it is about. */
export type Problem = { readonly from: number; readonly to: number; readonly message: string };

export type Manifest = {
  readonly value: unknown;
  /** The problem at a field such as `spec.ports[0].name`, or at its closest parent in the text. */
  problemAt(field: string, message: string): Problem;
};

const scalar = (tag: string, test: RegExp, resolve: (text: string) => unknown): ScalarTag => ({
  tag: `tag:yaml.org,2002:${tag}`,
  default: true,
  test,
  resolve,
});

const YAML_1_1 = [
  scalar('bool', /^(?:[yY]|yes|Yes|YES|on|On|ON)$/, () => true),
  scalar('bool', /^(?:[nN]|no|No|NO|off|Off|OFF)$/, () => false),
  scalar('int', /^[-+]?(?:0[bB][01_]+|0[xX][\da-fA-F_]+|0[oO]?[0-7_]+|[1-9][\d_]*)$/, integerOf),
  scalar('float', /^[-+]?\d[\d_]*(?:\.[\d_]*)?(?:[eE][-+]?\d+)?$/, (text) =>
    Number(text.replaceAll('_', '')),
  ),
  // Kubernetes reads these as strings but other YAML parsers do not, so they are written in quotes.
  scalar('timestamp', /^\d{4}-\d\d?-\d\d?(?:[Tt ]|$)/, (text) => text),
  scalar('int', /^[-+]?\d[\d_]*(?::[0-5]?\d)+(?:\.[\d_]*)?$/, (text) => text),
  { tag: 'tag:yaml.org,2002:binary', resolve: textOfBase64 },
];
const SCHEMA = { customTags: (core: Tags): Tags => [...YAML_1_1, ...core, 'merge'] };
const STYLE = { ...SCHEMA, lineWidth: 0, indentSeq: false, aliasDuplicateObjects: false };

function integerOf(text: string): number | bigint {
  const digits = text.replace(/^[-+]|_/g, '').replace(/^0(?=[0-7]+$)/, '0o');
  const integer = BigInt(digits) * (text.startsWith('-') ? -1n : 1n);
  return Number.isSafeInteger(Number(integer)) ? Number(integer) : integer;
}

function textOfBase64(text: string): string {
  return new TextDecoder().decode(Uint8Array.from(atob(text), (char) => char.charCodeAt(0)));
}

/** Returns the non-empty documents of a text, and its syntax errors. Never throws. */
export function readManifests(text: string): { manifests: Manifest[]; problems: Problem[] } {
  const manifests: Manifest[] = [];
  const problems: Problem[] = [];
  for (const document of parseAllDocuments(text, { ...SCHEMA, prettyErrors: false })) {
    const problemAt = (field: string, message: string) => ({ ...locate(document, field), message });
    // Later errors of a document mostly follow from its first.
    const [error] = document.errors;
    try {
      const value: unknown = error ? null : document.toJS();
      if (error) problems.push({ from: error.pos[0], to: error.pos[1], message: error.message });
      if (value !== null) manifests.push({ value, problemAt });
    } catch (thrown) {
      problems.push(problemAt('', messageOf(thrown)));
    }
  }
  return { manifests, problems };
}

/**
 * Finds the text range of a field path. Keys may contain dots, so the path cannot simply be split;
 * it is matched against the keys in the document.
 */
function locate(document: Document, field: string): { from: number; to: number } {
  let node: unknown = document.contents;
  let marked: unknown = isMap(node) ? node.items[0]?.key : node;
  let rest = `.${field}`;
  for (;;) {
    const children = isMap(node)
      ? node.items.map(({ key, value }) => ({ name: isScalar(key) ? key.value : '', key, value }))
      : (isSeq(node) ? node.items : []).map((value, name) => ({ name, key: value, value }));
    const [next] = children
      .flatMap((child) => [`.${child.name}`, `[${child.name}]`].map((step) => ({ ...child, step })))
      .filter(({ step }) => rest.startsWith(step) && /^(?:$|[.[])/.test(rest.slice(step.length)))
      .sort((a, b) => b.step.length - a.step.length);
    if (next === undefined) break;
    [node, rest] = [next.value, rest.slice(next.step.length)];
    marked = isMap(next.key) ? next.key.items[0]?.key : next.key;
  }
  const [from = 0, to = 0] = (isNode(marked) && marked.range) || [];
  return { from, to };
}

/** As `kubectl get -o yaml`, with sorted fields: the API's order may differ from write to write. */
export function writeSortedYaml(value: unknown): string {
  return stringify(value, { ...STYLE, sortMapEntries: true });
}

/** Documents with their fields in the given order. */
export function writeYaml(...values: readonly unknown[]): string {
  return values.map((value) => stringify(value, STYLE)).join('---\n');
}

/** Like JSON.parse, but an integer too large for a number becomes a bigint. */
export function readJson(text: string): unknown {
  return /[:,[]\s*-?\d{16,}\s*[,\]}]/.test(text) ? parse(text, SCHEMA) : JSON.parse(text);
}

/** As JSON.stringify, with bigints. Throws for `.inf` and `.nan`, which would turn into null. */
export function writeJson(value: unknown): string {
  if (typeof value === 'bigint') return String(value);
  if (typeof value === 'number' && !Number.isFinite(value)) {
    throw new Error(`JSON has no number ${value}. Put it in quotes if it is a string.`);
  }
  if (Array.isArray(value)) return `[${value.map(writeJson).join(',')}]`;
  if (!isFields(value)) return JSON.stringify(value);
  const fields = Object.entries(value).filter(([, inner]) => inner !== undefined);
  return `{${fields.map(([name, inner]) => `${JSON.stringify(name)}:${writeJson(inner)}`).join(',')}}`;
}
