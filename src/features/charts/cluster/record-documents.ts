/** Reads the objects in a manifest of helm, whose YAML parser takes more than ours does. */

import type { ObjectApi, ObjectName } from '../../../../agents/common/manifests/object-api.ts';
import { splitDocuments } from '../../../lib/yaml-documents.ts';
import type { KubeObject } from '../../../resources/types.ts';

/** `object` has at least its type and names, and `text` is all of it. */
export type RecordDocument = {
  readonly object: Partial<KubeObject>;
  readonly text: string;
  /** True if `object` has nothing else. */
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

/** Only the lines of a document that say which objects it has. */
function outlineOf(text: string): string {
  // A line at the margin without a key continues a quoted text or a bracket.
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
