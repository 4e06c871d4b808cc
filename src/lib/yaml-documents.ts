/** Splits and parses YAML, for the API's request bodies and for users' files (read-yaml.ts). Pure. */

import { type Document, isScalar, LineCounter, parseDocument, visit } from 'yaml';
import { KUBERNETES_YAML } from './kubernetes-yaml.ts';

export type DocumentText = {
  /** With its `---` and its `...`, if it has them. */
  readonly text: string;
  /** Where it begins in the whole text: the index, and the line from 1. */
  readonly offset: number;
  readonly line: number;
};

export type ParsedDocument = {
  /** Has the syntax errors. */
  readonly document: Document.Parsed;
  /** The keys that their mapping already had. */
  readonly duplicates: readonly { readonly key: unknown; readonly offset: number }[];
  /** The line of an index into the text, from 1. */
  lineAt(offset: number): number;
};

const BETWEEN_DOCUMENTS = /(?<=\n)(?=---(?:\s|$))|(?<=\n\.\.\.\n)/;
/** A line that is neither blank, a comment, a directive nor a bare separator. */
const CONTENT = /^(?!(?:---|\.\.\.)(?:[ \t]+#.*|[ \t]*)$)[ \t]*[^\s#%]/m;

/** The documents of a decoded text, without those that hold only comments. */
export function* splitDocuments(whole: string): Generator<DocumentText> {
  let [offset, line] = [0, 1];
  for (const text of whole.split(BETWEEN_DOCUMENTS)) {
    if (CONTENT.test(text)) yield { text, offset, line };
    offset += text.length;
    line += text.split('\n').length - 1;
  }
}

/** Parses the first document of `text`, with Kubernetes' scalars. */
export function parseYamlDocument(text: string): ParsedDocument {
  const lines = new LineCounter();
  // The library's own check for duplicates is quadratic.
  const document = parseDocument(text, {
    schema: KUBERNETES_YAML,
    uniqueKeys: false,
    lineCounter: lines,
    logLevel: 'silent',
  });
  const duplicates = duplicatesIn(document);
  return { document, duplicates, lineAt: (offset) => lines.linePos(offset).line };
}

function duplicatesIn(document: Document): ParsedDocument['duplicates'] {
  const found: { key: unknown; offset: number }[] = [];
  visit(document, {
    Map(_, { items }) {
      const seen = new Set<unknown>();
      for (const { key } of items) {
        if (!isScalar(key)) continue;
        if (seen.has(key.value)) found.push({ key: key.value, offset: key.range?.[0] ?? 0 });
        seen.add(key.value);
      }
    },
  });
  return found;
}
