/** BundleRevision (`skein.io/v1`): one immutable, signed state of a Bundle at the hub. */

import { hash } from 'node:crypto';
import {
  AGE_COLUMN,
  declareCustomKind,
  rootSchema,
  type Stored,
} from '../../../resources/declared/kind.ts';
import { about, checked, list, object, rule, text } from '../../../resources/declared/schema.ts';
import {
  type BundleContent,
  CONTENT_SCHEMA,
  canonicalText,
  digestOfText,
  unpackFiles,
} from './bundle-content.ts';
import { type ContentChanges, withChanges } from './content-changes.ts';

export type BundleRevision = Stored<typeof BUNDLE_REVISIONS>;

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [BUNDLE_REVISIONS.name]: BundleRevision;
  }
}

/** What a revision is made of. `settings`, such as values and overlays, never leave the hub. */
export type RevisionSource = {
  readonly bundle: string;
  readonly content: BundleContent;
  readonly settings: {
    readonly [field: string]: unknown;
    readonly overlays?:
      | readonly { readonly name: string; readonly content?: ContentChanges | undefined }[]
      | undefined;
  };
};

const NAME_DIGITS = 12;

const SIGNED = {
  'digest!': about(
    'The SHA-256 digest of the content (files, chart, images and packages) that a site gets.',
    text(1, 71),
  ),
  'signature!': about(
    "The hub's signature of the Bundle's name and the content's digest. A site verifies it before storing the content.",
    text(1, 256),
  ),
};

const SPEC = checked(
  object({
    'bundle!': text(1, 253),
    'content!': CONTENT_SCHEMA,
    ...SIGNED,
    overlays: about(
      "A digest and a signature for each overlay that changes the Bundle's content. They cover the whole content that the overlay's sites get.",
      list(object({ 'name!': text(1, 63), ...SIGNED }), 256),
    ),
    'settings!': about(
      "The Bundle's values, overlays and division of replicas in this revision, as JSON. Each site gets only the part that applies to it.",
      text(),
    ),
  }),
  rule('a revision cannot change; change its Bundle', 'self == oldSelf'),
);

export const BUNDLE_REVISIONS = declareCustomKind({
  name: 'bundlerevisions.skein.io',
  kind: 'BundleRevision',
  schema: rootSchema(
    "One immutable version of a Bundle's content and values. The hub creates a BundleRevision for each change of these.",
    { 'spec!': SPEC },
  ),
  columns: [
    { name: 'Bundle', type: 'string', jsonPath: '.spec.bundle' },
    AGE_COLUMN,
    { name: 'Digest', type: 'string', jsonPath: '.spec.digest', priority: 1 },
  ],
});

/** Such as `shop-3fa85f64c2b1`. */
export function revisionName({ bundle, content, settings }: RevisionSource): string {
  return `${bundle}-${hash('sha256', canonicalText([content, settings])).slice(0, NAME_DIGITS)}`;
}

/**
 * The text that the hub signs. It includes the Bundle's name, so that the signed content of one
 * Bundle cannot be passed off as that of another.
 */
export const signedText = (bundle: string, digest: string): string =>
  `skein.io/bundle/v1 ${bundle} ${digest}`;

/** Rejects with the remedy if the content is too large or damaged. */
export async function makeRevision(
  source: RevisionSource,
  sign: (text: string) => Promise<string>,
): Promise<BundleRevision> {
  const { bundle, content, settings } = source;
  await unpackFiles(content);
  const signed = async (whole: BundleContent) => {
    const digest = digestOfText(canonicalText(whole));
    return { digest, signature: await sign(signedText(bundle, digest)) };
  };
  const overlays = [];
  for (const { name, content: changes } of settings.overlays ?? [])
    if (changes) overlays.push({ name, ...(await signed(withChanges(content, changes))) });
  return {
    apiVersion: 'skein.io/v1',
    kind: 'BundleRevision',
    metadata: { name: revisionName(source) },
    spec: {
      bundle,
      content,
      ...(await signed(content)),
      ...(overlays.length > 0 && { overlays }),
      settings: canonicalText(settings),
    },
  };
}
