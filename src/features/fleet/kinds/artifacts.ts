/** The images and packages that a revision carries from the hub to its sites. Pure. */

import { ARCHITECTURE_NAMES } from '../../../extension/package-architectures.ts';
import { NODE_ARCHITECTURES } from '../../../lib/architecture.ts';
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
  'id!': about(
    'The image\'s id (the digest of its configuration), as "skein images -o json" shows it at the hub.',
    DIGEST,
  ),
  variants: about(
    "The image's id for each CPU architecture, if the hub has the image for both architectures. Sites that run Skein 0.4.0 ignore this list, and get the image in the field id.",
    keyedBy('architecture', list(object({ 'architecture!': ARCHITECTURE, 'id!': DIGEST }), 2, 2)),
  ),
  keepName: about(
    "If true, the image also gets its original name on the site's nodes. Helm charts need this, because Skein cannot rewrite the image names in a chart. The site must allow the hub to patch pods in all namespaces.",
    flag,
  ),
});
const PACKAGE = object({ 'architecture!': choice(...ARCHITECTURE_NAMES), 'digest!': DIGEST });

/** The schemas of the fields of `Artifacts`. */
export const ARTIFACT_FIELDS = {
  images: about(
    "Container images that each site downloads from the hub before it applies the Bundle's revision.",
    keyedBy('name', list(IMAGE, IMAGES_MAX)),
  ),
  packages: about(
    "Installation packages of Skein that each site downloads from the hub, for use by an Upgrade object among the Bundle's manifests.",
    keyedBy('architecture', list(PACKAGE, ARCHITECTURE_NAMES.length)),
  ),
};
