/** What a Bundle brings to a site, with its limits and its digest. */

import { hash } from 'node:crypto';
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { withSortedKeys } from '../../../lib/exact-json.ts';
import type { Infer } from '../../../lib/schema.ts';
import {
  about,
  annotated,
  checked,
  keyedBy,
  list,
  object,
  rule,
  text,
} from '../../../resources/declared/schema.ts';
import { ARTIFACT_FIELDS } from './artifacts.ts';

export type BundleFile = Infer<typeof FILE>;
/** `namespace` defaults to `default`. */
export type BundleContent = Infer<typeof CONTENT_SCHEMA>;

/** The size limit of the content as canonical JSON, which a site keeps in one Secret. */
export const CONTENT_BYTES_MAX = 1_000_000;
/**
 * The size limit of all unpacked files together. It also holds after a site fills in its values.
 */
export const UNPACKED_BYTES_MAX = 8 * 1024 * 1024;
export const FILES_MAX = 256;
/** A file up to this size is not compressed, so that it stays readable in the Bundle. */
const PLAIN_BYTES_MAX = 16 * 1024;

const BASE64 = annotated({ format: 'byte' }, text(1, CONTENT_BYTES_MAX));
const FILE = checked(
  object({
    'name!': about(
      'The name of the manifest file. It appears in error messages, and overlays refer to the file by this name.',
      text(1, 253),
    ),
    text: about(
      'The content of the manifest file, as YAML documents or JSON. Set either text or gzip.',
      text(1, CONTENT_BYTES_MAX),
    ),
    gzip: about(
      'The content of the manifest file, compressed with gzip and encoded in base64. Set either text or gzip.',
      BASE64,
    ),
  }),
  rule('set either text or gzip', 'has(self.text) != has(self.gzip)'),
);

export const CONTENT_FIELDS = {
  namespace: about(
    'The namespace at each site for the Helm chart, and for objects that specify no namespace. It is created if it is missing. Default: "default". An overlay inherits spec.content.namespace.',
    text(1, 63, '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'),
  ),
  files: about(
    'The manifest files whose objects each site applies.',
    keyedBy('name', list(FILE, FILES_MAX, 1)),
  ),
  chart: about(
    'The archive (.tgz) of a Helm chart that each site installs, encoded in base64.',
    BASE64,
  ),
  releaseName: about(
    "The name of the chart's Helm release at each site. Default: the Bundle's name. An overlay inherits spec.content.releaseName.",
    text(1, 53, '^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$'),
  ),
  ...ARTIFACT_FIELDS,
};

export const CONTENT_SCHEMA = checked(
  object(CONTENT_FIELDS),
  rule(
    'set files, chart, images or packages',
    'has(self.files) || has(self.chart) || has(self.images) || has(self.packages)',
  ),
);

/** JSON with sorted keys. Its digests are stored and signed, so the formula must stay. */
export const canonicalText = (value: unknown): string => JSON.stringify(value, withSortedKeys);

/** `sha256:` and 64 hexadecimal digits. */
export const digestOfText = (text: string): string => `sha256:${hash('sha256', text)}`;

/** Compresses a large file. */
export async function packFile(
  name: string,
  text: string,
  plainBytesMax = PLAIN_BYTES_MAX,
): Promise<BundleFile> {
  if (Buffer.byteLength(text) <= plainBytesMax) return { name, text };
  return { name, gzip: (await promisify(gzip)(text)).toString('base64') };
}

/** Returns the files by name. Rejects with the remedy if the content is too large or damaged. */
export async function unpackFiles(content: BundleContent): Promise<Map<string, Buffer>> {
  const size = Buffer.byteLength(JSON.stringify(content));
  if (size > CONTENT_BYTES_MAX)
    throw new Error(
      `the content has ${size} bytes, of at most ${CONTENT_BYTES_MAX}; split the Bundle`,
    );
  const files = new Map<string, Buffer>();
  let bytesLeft = UNPACKED_BYTES_MAX;
  for (const file of content.files ?? []) {
    const bytes = await unpackFile(file);
    if (bytes === 'too-large' || bytes.length > bytesLeft)
      throw new Error(
        `the files unpack to more than ${UNPACKED_BYTES_MAX} bytes; split the Bundle`,
      );
    bytesLeft -= bytes.length;
    files.set(file.name, bytes);
  }
  return files;
}

async function unpackFile(file: BundleFile): Promise<Buffer | 'too-large'> {
  if (file.gzip === undefined) return Buffer.from(file.text ?? '');
  try {
    const packed = Buffer.from(file.gzip, 'base64');
    return await promisify(gunzip)(packed, { maxOutputLength: UNPACKED_BYTES_MAX });
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') return 'too-large';
    throw new Error(`${file.name} cannot be unpacked; give the output of gzip | base64 -w0`, {
      cause,
    });
  }
}
