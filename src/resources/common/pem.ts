/** Reads the blocks of a PEM text, and the certificates in them. */

import { X509Certificate } from 'node:crypto';

export type PemBlock = {
  /** `CERTIFICATE`, for example. */
  readonly type: string;
  readonly hasHeaders: boolean;
  readonly der: Buffer;
};

/** Matches one PEM block. Its content may have single hyphens, as in the header `Proc-Type`. */
const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----\s([^-]*(?:-[^-]+)*)-----END \1-----/g;

/** The blocks of `text`. Whatever stands between them is ignored. */
export function pemBlocks(text: string): PemBlock[] {
  return [...text.matchAll(BLOCK)].map(([, type = '', content = '']) => {
    const lines = content.split('\n');
    const body = lines.filter((line) => !line.includes(':'));
    const der = Buffer.from(body.join(''), 'base64');
    return { type, hasHeaders: body.length < lines.length, der };
  });
}

/** The line, from 1, of the first BEGIN or END that lacks its counterpart; undefined if none does. */
export function lineOfIncompleteBlock(text: string): number | undefined {
  const between = text.replace(BLOCK, (block) => block.replace(/[^\n]+/g, ''));
  const at = between.search(/-----(BEGIN|END) /);
  return at < 0 ? undefined : between.slice(0, at).split('\n').length;
}

/** The certificate in a block; undefined if it holds none. */
export function certificateIn({ der }: PemBlock): X509Certificate | undefined {
  try {
    return new X509Certificate(der);
  } catch {
    return undefined;
  }
}

/** The certificates of `text` in canonical PEM, each once and in their order. */
export function certificatesOf(text: string): string[] {
  return [...new Set(pemBlocks(text).flatMap((block) => certificateIn(block)?.toString() ?? []))];
}
