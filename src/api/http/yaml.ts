/**
 * YAML parser and writer. Pure, so that it runs in the main thread or in a worker (yaml-thread.ts).
 */

import { type Document, stringify, visit, type YAMLParseError } from 'yaml';
import { messageOf } from '../../lib/errors.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { KUBERNETES_YAML } from '../../lib/kubernetes-yaml.ts';
import {
  parseYamlDocument,
  UNRESOLVED_ALIAS,
  unresolvedAliasIn,
} from '../../lib/yaml-documents.ts';
import { DUPLICATES_MAX } from './duplicate-keys.ts';

export type YamlOutcome =
  | {
      readonly kind: 'value';
      readonly value: unknown;
      /**
       * Duplicate keys in one mapping, as upstream reports them: `line 3: key "a" already set in
       * map`.
       */
      readonly duplicates: readonly string[];
    }
  | { readonly kind: 'failed'; readonly why: string };

/** Messages of Go's parser by the error codes of this one. */
const FAULTS: Readonly<Record<string, string>> = {
  BAD_DQ_ESCAPE: 'found unknown escape character',
  BLOCK_AS_IMPLICIT_KEY: 'mapping values are not allowed in this context',
  TAB_AS_INDENT: 'found character that cannot start any token',
};
/** Maximum of alias expansions in a YAML body: more is treated as an attack (billion laughs). */
const YAML_ALIASES_MAX = 100;

/** The format of `kubectl get -o yaml`. */
export const YAML_STYLE = {
  schema: KUBERNETES_YAML,
  lineWidth: 0,
  indentSeq: false,
  aliasDuplicateObjects: false,
} as const;

/** Parses the single document in `text`. Never throws, and quotes no value: it may be a password. */
export function parseYaml(text: string): YamlOutcome {
  try {
    const { document, duplicates, lineAt } = parseYamlDocument(text);
    const [error] = document.errors;
    if (error !== undefined) return { kind: 'failed', why: faultText(error, lineAt(error.pos[0])) };
    const alias = text.includes('*') ? unresolvedAliasIn(document) : undefined;
    if (alias !== undefined)
      return { kind: 'failed', why: placed(UNRESOLVED_ALIAS, lineAt(alias)) };
    const infinite = /\.(inf|nan)\b/i.test(text) ? nonFiniteIn(document) : undefined;
    if (infinite !== undefined) {
      return { kind: 'failed', why: `json: unsupported value: ${infinite}` };
    }
    const value: unknown = document.toJS({ maxAliasCount: YAML_ALIASES_MAX });
    const reports = duplicates
      .slice(0, DUPLICATES_MAX)
      .map(
        ({ key, offset }) =>
          `line ${lineAt(offset)}: key ${JSON.stringify(key)} already set in map`,
      );
    return { kind: 'value', value, duplicates: reports };
  } catch (error) {
    return { kind: 'failed', why: messageOf(error) };
  }
}

/** Go's name of the first `.inf` or `.nan`, which JSON cannot hold. */
function nonFiniteIn(document: Document): string | undefined {
  let found: string | undefined;
  visit(document, {
    Scalar(_key, { value }) {
      if (typeof value !== 'number' || Number.isFinite(value)) return undefined;
      found = Number.isNaN(value) ? 'NaN' : `${value > 0 ? '+' : '-'}Inf`;
      return visit.BREAK;
    },
  });
  return found;
}

/** A JSON text as YAML. */
export const writeYaml = (json: string): string => stringify(parseJson(json), YAML_STYLE);

/** The message of a strict decoder about duplicate keys. */
export const duplicatesText = (duplicates: readonly string[]): string =>
  `yaml: unmarshal errors:\n  ${duplicates.join('\n  ')}`;

function faultText({ code, message }: YAMLParseError, line: number): string {
  // The library puts the offending text after a colon.
  const [first = ''] = message.split(/ at line \d+|\n|(?<=\w): /);
  return placed(FAULTS[code] ?? first, line);
}

function placed(fault: string, line: number): string {
  return `yaml: ${line > 1 ? `line ${line}: ` : ''}${fault}`;
}
