/** The images and packages that a revision carries from the hub to its sites. Pure. */

import { NODE_ARCHITECTURES } from '../../../lib/architecture.ts';
import { ARCHITECTURE_NAMES } from '../../../lib/package-architectures.ts';
import type { Infer } from '../../../lib/schema.ts';
import {
  about,
  choice,
  flag,
  keyedBy,
  list,
  type ObjectOf,
  object,
  text,
} from '../../../resources/declared/schema.ts';

/**
 * `name` is the image's name as manifests spell it. `id` is the digest of the image's
 * configuration, which in turn has the digest of every layer.
 */
export type CarriedImage = Infer<typeof IMAGE>;
export type CarriedPackage = Infer<typeof PACKAGE>;
export type Artifacts = Infer<ObjectOf<typeof ARTIFACT_FIELDS>>;

const IMAGES_MAX = 64;
/** A SHA-256 digest, as `digestOfText` writes it. */
export const DIGEST = text(0, 71, '^sha256:[0-9a-f]{64}$');

const ARCHITECTURE = choice(...NODE_ARCHITECTURES);

const IMAGE = object({
  'name!': text(1, 512, '^[A-Za-z0-9][A-Za-z0-9._:/@-]*$'),
  'id!': about('As "skein images -o json" shows it at the hub.', DIGEST),
  variants: about(
    'The image of each architecture, if the hub has both. Sites of release 0.4.0 get the one of id.',
    keyedBy('architecture', list(object({ 'architecture!': ARCHITECTURE, 'id!': DIGEST }), 2, 2)),
  ),
  keepName: about(
    'Gives the image this name on the nodes too, as charts need. The site must let the hub patch pods in all namespaces.',
    flag,
  ),
});
const PACKAGE = object({ 'architecture!': choice(...ARCHITECTURE_NAMES), 'digest!': DIGEST });

/** The schemas of the fields of `Artifacts`. */
export const ARTIFACT_FIELDS = {
  images: about(
    'Images that sites get from the hub before they apply the revision.',
    keyedBy('name', list(IMAGE, IMAGES_MAX)),
  ),
  packages: about(
    'Packages of Skein that sites get from the hub, for an Upgrade among the manifests.',
    keyedBy('architecture', list(PACKAGE, ARCHITECTURE_NAMES.length)),
  ),
};
