/** The state of the files in the manifests folder, as the agent writes it and the CLI shows it. */

export type ManifestCopy = {
  readonly node: string;
  readonly checksum: string;
  readonly modified: string;
  readonly skipped: boolean;
};

/** An item of `GET /manifests`. The definition of the kind Manifest describes the fields. */
export type ManifestStatus = {
  readonly file: string;
  readonly state: 'Pending' | 'Applied' | 'Failed' | 'Skipped' | 'Removed';
  readonly message: string;
  readonly node: string;
  readonly checksum: string;
  readonly copies: readonly ManifestCopy[];
  readonly objects: readonly string[];
  readonly obsolete: readonly string[];
};

/** On each object of a file, with the name of its Manifest. */
export const MANIFEST_ANNOTATION = 'skein.io/manifest';

/** On each object of a Bundle, with the Bundle's name. */
export const BUNDLE_ANNOTATION = 'skein.io/bundle';
