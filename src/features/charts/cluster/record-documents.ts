/**
 * Reads the objects in a release's manifest. Helm's YAML parser accepts more than ours, so of some
 * documents only the type and the name can be read.
 */

import type { ObjectApi, ObjectName } from '../../../../agents/common/manifests/object-api.ts';
import { splitDocuments } from '../../../lib/yaml-documents.ts';
import type { KubeObject } from '../../../resources/types.ts';

/** `object` has at least apiVersion, kind, name and any namespace. `text` is the whole document. */
export type RecordDocument = {
  readonly object: Partial<KubeObject>;
  readonly text: string;
  /**
   * True if the document could not be parsed, so that `object` has only those identifying fields.
   */
  readonly isOutline: boolean;
};

type Decoded = Partial<KubeObject> & { readonly items?: readonly Decoded[] | null };

/** Yields the items of Lists one by one. Rejects if even the names in a document cannot be read. */
export async function* documentsOf(
  manifest: string,
  api: Pick<ObjectApi, 'decode'>,
): AsyncGenerator<RecordDocument> {
  const decode = (text: string) => api.decode(text, 'Ignore') as Promise<Decoded>;
  for (const { text } of splitDocuments(manifest)) {
    let isOutline = false;
    const decoded = await decode(text).catch(async (error: unknown) => {
      // Charts often indent brackets and quoted texts less than YAML 1.2 requires.
      const outline = await decode(outlineOf(text));
      if (!outline.kind || !outline.apiVersion) throw error;
      isOutline = true;
      return outline;
    });
    for (const object of itemsOf(decoded))
      yield { object, isOutline, text: object === decoded ? text : JSON.stringify(object) };
  }
}

/** The name is empty for a hook that has none. */
export function nameOf(
  { apiVersion = '', kind = '', metadata }: Partial<KubeObject>,
  namespace: string,
): ObjectName {
  return {
    apiVersion,
    kind,
    namespace: metadata?.namespace || namespace,
    name: metadata?.name ?? '',
  };
}

/** Reduces a YAML document to the lines that identify its objects. */
function outlineOf(text: string): string {
  // Drop unindented lines without a key: they continue a quoted string or a bracket.
  const all = text.split('\n').filter((line) => /^[\s-]|:/.test(line));
  const [heading = '', ...lines] = fieldsOf(all, 'metadata');
  const names = heading.includes('{') ? lines : fieldsOf(lines, 'name|namespace|<<');
  return [...fieldsOf(all, 'apiVersion|kind|items|<<'), heading, ...names].join('\n');
}

/** The lines of those fields of a block mapping whose keys match the pattern `keys`. */
function fieldsOf(lines: readonly string[], keys: string): string[] {
  const content = lines.filter((line) => !/^(---|\s*(#|$))/.test(line));
  const indent = content[0]?.search(/\S/) ?? 0;
  const wanted = new RegExp(`^ {${indent}}["']?(${keys})["']? *:`);
  let isWanted = false;
  return content.filter((line) => {
    if (line.search(/\S/) <= indent && line[indent] !== '-') isWanted = wanted.test(line);
    return isWanted;
  });
}

function itemsOf(decoded: Decoded): Decoded[] {
  const { apiVersion = '', kind = '', items } = decoded;
  if (!Array.isArray(items)) return kind === '' ? [] : [decoded];
  return items.flatMap((item) => itemsOf({ apiVersion, kind: kind.replace(/List$/, ''), ...item }));
}
