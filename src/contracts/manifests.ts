/** The annotations by which an applied object names its source. */

/** Set on each object applied from a manifest file. The value is the name of its Manifest. */
export const MANIFEST_ANNOTATION = 'skein.io/manifest';

/** On each object of a Bundle, with the Bundle's name. */
export const BUNDLE_ANNOTATION = 'skein.io/bundle';

/** On each object or Bundle of a GitRepository, with its `namespace/name`. */
export const GIT_ANNOTATION = 'skein.io/git-repository';
