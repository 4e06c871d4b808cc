/** Lets `skein fleet apply` carry the images of the hub on whose replica it runs. */

import { mayUseSocket } from '../../../cli/cluster-access.ts';
import { listImages } from '../../../cli/list-images.ts';
import { localNode } from '../../../cli/node-access.ts';
import { invalid } from '../folder/file-tree.ts';
import {
  type Contents,
  chooseImages,
  imagesUsedBy,
  withImages,
} from '../submission/choose-images.ts';
import type { ImageFlags } from './image-flags.ts';

const AT_THE_HUB = 'run this as root on a replica of the hub, without a kubeconfig';

/**
 * Adds to the Bundle's content, and to that of each overlay, the images that this content uses, so
 * that a site gets only the images that it needs. Asks this machine's node which images the hub
 * has, and passes lines that describe the choice to `tell`.
 */
export async function carryImages(
  bundle: Contents,
  flags: ImageFlags,
  tell: (line: string) => void,
): Promise<Contents> {
  const { dataDir, image: given = [] } = flags;
  const used = flags.images
    ? await imagesUsedBy(bundle)
    : [bundle, ...(bundle.overlays ?? [])].map(() => []);
  if (used.flat().length + given.length === 0) return bundle;
  // With a kubeconfig, this machine's node may belong to another cluster.
  if (flags.kubeconfig !== undefined || flags.context !== undefined || !mayUseSocket(dataDir)) {
    if (given.length > 0) throw invalid(`for --image, ${AT_THE_HUB}`);
    tell(
      `Each site pulls the images itself. To carry those that are loaded at the hub, ${AT_THE_HUB}.`,
    );
    return bundle;
  }
  const report = await listImages(localNode(dataDir));
  const choices = used.map((names) => chooseImages(report, { used: names, given }));
  for (const line of new Set(choices.flatMap(({ lines }) => lines))) tell(line);
  return withImages(
    bundle,
    choices.map(({ images }) => images),
  );
}
