/** The images and packages that a revision carries from the hub to its sites. Pure. */

import {
  about,
  choice,
  type Fields,
  keyedBy,
  list,
  object,
  text,
} from '../../../resources/apiextensions/schema-builders.ts';

export type CarriedImage = {
  /** As manifests name it. */
  readonly name: string;
  /** The digest of its configuration, which verifies every layer. */
  readonly id: string;
  /** It also gets `name` itself on the nodes, which all namespaces share. Default false. */
  readonly keepName?: boolean;
};

export type CarriedPackage = { readonly architecture: string; readonly digest: string };

export type Artifacts = {
  readonly images?: readonly CarriedImage[];
  readonly packages?: readonly CarriedPackage[];
};

/** On the Upgrade of a Bundle: the hub has asked for its undo, and not a person at the site. */
export const HUB_UNDO_ANNOTATION = 'skein.io/undone-by-hub';

const IMAGES_MAX = 64;
const DIGEST = text(0, 71, '^sha256:[0-9a-f]{64}$');

const IMAGE = object({
  'name!': text(1, 512, '^[A-Za-z0-9][A-Za-z0-9._:/@-]*$'),
  'id!': about('As "skein images -o json" shows it at the hub.', DIGEST),
  keepName: about(
    'Gives the image this name on the nodes too, as charts need. The site must let the hub patch pods in all namespaces.',
    { type: 'boolean' },
  ),
});
const PACKAGE = object({ 'architecture!': choice('amd64', 'arm64'), 'digest!': DIGEST });

/** The schemas of the fields of `Artifacts`. */
export const ARTIFACT_FIELDS: Fields = {
  images: about(
    'Images that sites get from the hub before they apply the revision.',
    keyedBy('name', list(IMAGE, IMAGES_MAX)),
  ),
  packages: about(
    'Packages of Skein that sites get from the hub, for an Upgrade among the manifests.',
    keyedBy('architecture', list(PACKAGE, 2)),
  ),
};
