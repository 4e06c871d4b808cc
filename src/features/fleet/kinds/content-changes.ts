/** How the content of an overlay differs from that of its Bundle. What both have is stored once. */

import type { Infer } from '../../../lib/schema.ts';
import { sameJson } from '../../../resources/common/equality.ts';
import { about, flag, list, object, text } from '../../../resources/declared/schema.ts';
import { type BundleContent, CONTENT_FIELDS, FILES_MAX, packFile } from './bundle-content.ts';

export type ContentChanges = Infer<typeof CHANGES_SCHEMA>;

/**
 * All overlays and the content share one size limit, so an overlay's files are compressed from a
 * smaller size on than the Bundle's own.
 */
const PLAIN_BYTES_MAX = 1024;

const { packages: _, ...CHANGEABLE } = CONTENT_FIELDS;

export const CHANGES_SCHEMA = object({
  ...CHANGEABLE,
  files: about(
    "The manifest files of this overlay. Each replaces the Bundle's file of the same name, or is added if the Bundle has no such file.",
    CHANGEABLE.files,
  ),
  omitFiles: about(
    "The names of the Bundle's files that the sites of this overlay do not get.",
    list(text(1, 253), FILES_MAX),
  ),
  omitChart: flag,
});

/**
 * Returns the whole content for the sites of an overlay. It has no trace of what only other
 * sites get. Pure.
 */
export function withChanges(base: BundleContent, changes?: ContentChanges): BundleContent {
  if (changes === undefined) return base;
  const { files: changed = [], omitFiles = [], omitChart, ...fields } = changes;
  const byName = new Map([...(base.files ?? []), ...changed].map((file) => [file.name, file]));
  for (const name of omitFiles) byName.delete(name);
  const { files: _files, chart, images, ...rest } = { ...base, ...fields };
  return {
    ...rest,
    ...(byName.size > 0 && { files: [...byName.values()] }),
    ...(chart !== undefined && !omitChart && { chart }),
    ...(images !== undefined && images.length > 0 && { images }),
  };
}

/**
 * Returns the changes that turn `base` into `whole`, or undefined if there are none. If `whole` has
 * no namespace or release name, it inherits that of `base`.
 */
export async function changesBetween(
  base: BundleContent,
  whole: BundleContent,
): Promise<ContentChanges | undefined> {
  const before = new Map(base.files?.map((file) => [file.name, file]));
  const names = new Set(whole.files?.map(({ name }) => name));
  const omitFiles = [...before.keys()].filter((name) => !names.has(name));
  const files = await Promise.all(
    (whole.files ?? [])
      .filter((file) => !sameJson(file, before.get(file.name)))
      .map((file) => (file.text ? packFile(file.name, file.text, PLAIN_BYTES_MAX) : file)),
  );
  const { namespace, releaseName, chart, images = [] } = whole;
  const changes = {
    ...(namespace !== undefined && namespace !== base.namespace && { namespace }),
    ...(releaseName !== undefined && releaseName !== base.releaseName && { releaseName }),
    ...(chart !== base.chart && (chart === undefined ? { omitChart: true } : { chart })),
    ...(files.length > 0 && { files }),
    ...(omitFiles.length > 0 && { omitFiles }),
    ...(!sameJson(images, base.images ?? []) && { images }),
  };
  return Object.keys(changes).length > 0 ? changes : undefined;
}
