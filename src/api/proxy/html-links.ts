/**
 * Rewrites links in proxied pages. `/style.css` refers to the page's own server; in a browser that
 * would be the API's root, so the proxy's path is prepended, as kube-apiserver does.
 */

import type { IncomingMessage } from 'node:http';
import { PassThrough, pipeline, type Readable } from 'node:stream';
import { createBrotliDecompress, createGunzip, createInflate } from 'node:zlib';

const URL_ATTRIBUTES =
  /^(action|background|cite|classid|codebase|data|formaction|href|icon|longdesc|manifest|poster|profile|src|usemap)$/;
const ATTRIBUTE = /^([^=]*=\s*["']?)(.*)$/s;
const DECODERS = {
  '': () => new PassThrough(),
  identity: () => new PassThrough(),
  gzip: createGunzip,
  deflate: createInflate,
  br: createBrotliDecompress,
} as const;

/** Positions of a tag and its attributes in the text; the library's types lack the attributes. */
type TagLocation = {
  readonly startOffset: number;
  readonly attrs?: Readonly<
    Record<string, { readonly startOffset: number; readonly endOffset: number }>
  >;
};

export type Site = {
  /** Path of the proxied site's root, without a slash at its end. */
  readonly base: string;
  /** The Host of the client's request. */
  readonly host: string | undefined;
};

/**
 * The decompressed page of `answer` with its links below `site`; undefined if it is not HTML, or in
 * an unknown encoding.
 */
export async function rewriteLinks(
  answer: IncomingMessage,
  site: Site,
): Promise<Readable | undefined> {
  const { 'content-type': type = '', 'content-encoding': encoding = '' } = answer.headers;
  if (!/^text\/html\b/i.test(type)) return undefined;
  const decoder = DECODERS[encoding.toLowerCase() as keyof typeof DECODERS];
  if (decoder === undefined) return undefined;
  // On first use: few nodes ever proxy a page.
  const { RewritingStream } = await import('parse5-html-rewriting-stream');
  const page = new RewritingStream();
  page.on('startTag', ({ attrs, sourceCodeLocation }, raw) => {
    const tag = sourceCodeLocation as TagLocation | undefined;
    let text = raw;
    // From last to first, so that the other positions stay valid.
    for (const { name } of attrs.toReversed()) {
      const place = URL_ATTRIBUTES.test(name) ? tag?.attrs?.[name] : undefined;
      if (tag === undefined || place === undefined) continue;
      const start = place.startOffset - tag.startOffset;
      const end = place.endOffset - tag.startOffset;
      text =
        text.slice(0, start) + rewriteAttribute(text.slice(start, end), site) + text.slice(end);
    }
    page.emitRaw(text);
  });
  // Latin-1 maps every byte to one character and back, whatever the page's encoding.
  const text = decoder().setEncoding('latin1');
  return pipeline(answer, text, page, bytesOf, () => undefined) as unknown as Readable;
}

async function* bytesOf(page: AsyncIterable<string>): AsyncGenerator<Buffer> {
  for await (const text of page) yield Buffer.from(text, 'latin1');
}

/** The attribute's text, with the path of its URL below the site. */
function rewriteAttribute(attribute: string, { base, host }: Site): string {
  const [, before = '', address = ''] = ATTRIBUTE.exec(attribute) ?? [];
  const [origin = '', named] = /^(?:https?:)?\/\/([^/"'?#]+)/i.exec(address) ?? [];
  const path = address.slice(origin.length);
  const isElsewhere = named !== undefined && named !== host;
  if (isElsewhere || !path.startsWith('/') || path.startsWith(`${base}/`)) return attribute;
  return `${before}${origin}${inAttribute(base)}${path}`;
}

/**
 * Percent-encodes a path for an HTML attribute. The client chose the path, so it must not be able
 * to close the attribute's quotes.
 */
const inAttribute = (path: string): string =>
  path.replace(/[^\w\-.~%!$()*+,;=:@/]/g, (one) => `%${one.charCodeAt(0).toString(16)}`);
