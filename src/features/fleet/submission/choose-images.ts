/** Chooses the images that a Bundle carries, and pins them by id. */

import { parseManifest } from '../../../../agents/common/manifests/documents.ts';
import { platformTags } from '../../../../agents/node/pods/images/names.ts';
import type { ImagesReport } from '../../../cli/list-images.ts';
import { decodeDocument } from '../../../extension/object-api-port.ts';
import { NODE_ARCHITECTURES } from '../../../lib/architecture.ts';
import { systemClock } from '../../../lib/clock.ts';
import { TimeBudget } from '../../../lib/event-loop/time-budget.ts';
import { sameJson } from '../../../resources/common/equality.ts';
import { canonicalName, defaultPullPolicy } from '../../../resources/core/pod/image-name.ts';
import { invalid } from '../folder/file-tree.ts';
import type { CarriedImage } from '../kinds/artifacts.ts';
import type { BundleSpec } from '../kinds/bundle.ts';
import { type BundleContent, unpackFiles } from '../kinds/bundle-content.ts';
import { withChanges } from '../kinds/content-changes.ts';
import { imageFieldsOf } from '../kinds/image-fields.ts';

export type Contents = Pick<BundleSpec, 'content' | 'overlays'>;
type Choice = { readonly images: readonly CarriedImage[]; readonly lines: readonly string[] };

/**
 * Returns the image names that the manifests use: one list for the Bundle's content, followed by
 * one for each overlay.
 */
export async function imagesUsedBy({ content, overlays = [] }: Contents): Promise<string[][]> {
  const inBase = await imagesByFile(content);
  const used = [[...inBase.values()].flat()];
  for (const { content: changes = {} } of overlays) {
    const own = await imagesByFile(changes);
    const { files = [] } = withChanges(content, changes);
    used.push(files.flatMap(({ name }) => own.get(name) ?? inBase.get(name) ?? []));
  }
  return used;
}

/** Adds images. The first list is for the Bundle's content, the others for its overlays. Pure. */
export function withImages(
  { content, overlays }: Contents,
  [base = [], ...others]: readonly (readonly CarriedImage[])[],
): Contents {
  return {
    content: { ...content, ...(base.length > 0 && { images: base }) },
    overlays: overlays?.map((overlay, index) => {
      const images = others[index] ?? [];
      return sameJson(images, base)
        ? overlay
        : { ...overlay, content: { ...overlay.content, images } };
    }),
  };
}

/**
 * Chooses the `used` images that were loaded at the hub, and all `given` (`--image`) images. Also
 * returns lines that describe the choice. Throws config-invalid. Pure.
 */
export function chooseImages(
  { nodes }: ImagesReport,
  { used, given }: { readonly used: readonly string[]; readonly given: readonly string[] },
): Choice {
  const all = nodes.flatMap((one) => ('images' in one ? one.images : []));
  const silent = nodes.flatMap((one) => ('error' in one ? one.node : []));
  const doubt = silent.length > 0 ? ` (no answer from ${silent.join(', ')})` : '';
  const images: CarriedImage[] = [];
  const lines: string[] = [];
  for (const [canonical, name] of new Map(
    [...used, ...given].map((one) => [canonicalName(one), one]),
  )) {
    const isGiven = given.includes(name);
    const names = [canonical, ...platformTags(name).map(canonicalName)];
    const named = all.filter(({ tags, digests }) =>
      [...tags, ...digests].some((one) => names.includes(canonicalName(one))),
    );
    const loaded = named.filter(({ pinned }) => pinned);
    const found = loaded.length === 0 && isGiven ? named : loaded;
    const variants = variantsOf(name, found);
    const id = (variants ?? found)[0]?.id;
    if (id === undefined) {
      if (isGiven)
        throw invalid(`the hub has no image ${name}${doubt}; load it with "skein image load"`);
      lines.push(`image ${name}: each site pulls it, since it is not loaded at the hub${doubt}`);
      continue;
    }
    const keepName = !used.map(canonicalName).includes(canonical);
    if (keepName && name.includes('@'))
      throw invalid(`--image needs a name with a tag, not ${name}`);
    images.push({ name, id, ...(variants && { variants }), ...(keepName && { keepName }) });
    const carried = variants?.map((one) => `${shortId(one.id)} for ${one.architecture}`);
    lines.push(
      `image ${name}: the hub carries ${carried?.join(' and ') ?? shortId(id)} to the sites`,
    );
    if (keepName && defaultPullPolicy(name) === 'Always')
      lines.push(
        `warning: pods pull ${name} from its registry unless they set imagePullPolicy: IfNotPresent`,
      );
  }
  return { images, lines };
}

/**
 * Returns the variant of each architecture, or undefined if at most one image was found. Throws
 * config-invalid if several images were found that are not each for a different architecture.
 */
function variantsOf(
  name: string,
  found: readonly { readonly id: string; readonly architecture?: string | undefined }[],
): CarriedImage['variants'] {
  const ids = new Set(found.map(({ id }) => id));
  if (ids.size <= 1) return undefined;
  const variants = NODE_ARCHITECTURES.flatMap((architecture) => {
    const id = found.find((one) => one.architecture === architecture)?.id;
    return id === undefined ? [] : { architecture, id };
  });
  if (variants.length === ids.size) return variants;
  throw invalid(
    `the hub's nodes have different images named ${name}; remove them with "skein image remove", and load the right one with "skein image load --all-nodes"`,
  );
}

const shortId = (id: string): string => id.slice(7, 19);

async function imagesByFile({ files }: BundleContent): Promise<Map<string, string[]>> {
  const timeBudget = new TimeBudget(systemClock);
  const byFile = new Map<string, string[]>();
  for (const [file, bytes] of files ? await unpackFiles({ files }) : []) {
    const names: string[] = [];
    for (const { json } of await parseManifest(bytes, { decode: decodeDocument }, timeBudget)) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      names.push(...imageFieldsOf(JSON.parse(json)).map(({ name }) => name));
    }
    byFile.set(file, names);
  }
  return byFile;
}
