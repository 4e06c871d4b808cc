/** Reads which images an archive has, from Docker's `manifest.json` and from the OCI index. Pure. */

import * as v from 'valibot';
import { jsonOrUndefined } from '../../../../src/lib/json-or-undefined.ts';
import { listOf } from '../../../../src/lib/schema.ts';
import { taggedName } from './names.ts';

/** An entry of Docker's `manifest.json`. */
export type Listed = v.InferOutput<typeof LISTED>;
/** All files of an archive by path. The content is kept only for files that may be JSON. */
export type ArchiveFiles = ReadonlyMap<string, Buffer | undefined>;

/** The files that list the archive's images. */
export const LISTS: readonly string[] = ['manifest.json', 'index.json', 'oci-layout'];
/** The largest file whose content is kept, and the limit for all such files together. */
export const DOCUMENT_BYTES_MAX = 1024 * 1024;
export const KEPT_BYTES_MAX = 32 * 1024 * 1024;
const ENTRIES_MAX = 1_000;

const LISTED = v.object({
  Config: v.string(),
  RepoTags: v.nullish(listOf(v.string(), ENTRIES_MAX)),
  Layers: listOf(v.string(), ENTRIES_MAX),
});
const DESCRIPTOR = v.object({
  digest: v.string(),
  annotations: v.optional(v.record(v.string(), v.string())),
});
const INDEX = v.object({ manifests: listOf(DESCRIPTOR, ENTRIES_MAX) });
const MANIFEST = v.object({ config: DESCRIPTOR, layers: listOf(DESCRIPTOR, ENTRIES_MAX) });

/** The JSON file at `path`, if it is there and fits the schema. */
export function documentIn<T>(
  files: ArchiveFiles,
  path: string,
  schema: v.GenericSchema<T>,
): T | undefined {
  const value = jsonOrUndefined(files.get(path)?.toString('utf8') ?? '');
  return v.is(schema, value) ? value : undefined;
}

/**
 * The images of Docker's `manifest.json`, and then the images of the OCI index that have all their
 * layers. An image may appear in both.
 */
export function listedImages(files: ArchiveFiles): Listed[] {
  const pathOf = ({ digest }: { readonly digest: string }) => `blobs/${digest.replace(':', '/')}`;
  const indexed = (documentIn(files, 'index.json', INDEX)?.manifests ?? []).flatMap((top) => {
    const { annotations = {} } = top;
    const name =
      annotations['io.containerd.image.name'] ?? annotations['org.opencontainers.image.ref.name'];
    // `org.opencontainers.image.ref.name` may be a bare tag, which is not an image name.
    const RepoTags = name && /^[^@]*[:/][^@]*$/.test(name) ? [taggedName(name)] : [];
    return (documentIn(files, pathOf(top), INDEX)?.manifests ?? [top]).flatMap((one): Listed[] => {
      const manifest = documentIn(files, pathOf(one), MANIFEST);
      if (manifest === undefined) return [];
      return [{ Config: pathOf(manifest.config), RepoTags, Layers: manifest.layers.map(pathOf) }];
    });
  });
  const listed = documentIn(files, 'manifest.json', listOf(LISTED, ENTRIES_MAX)) ?? [];
  return [...listed, ...indexed.filter(({ Layers }) => Layers.every((path) => files.has(path)))];
}
