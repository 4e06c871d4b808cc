/** Both ends of the request by which a site gets the content of a revision, piece by piece. */

import * as v from 'valibot';
import { SkeinError } from '../../../../lib/errors.ts';
import { amount, type Infer } from '../../../../lib/schema.ts';
import {
  type BundleContent,
  CONTENT_BYTES_MAX,
  canonicalText,
  digestOfText,
} from '../../kinds/bundle-content.ts';
import { signedText } from '../../kinds/bundle-revision.ts';
import { HUB, type HubContext, type SiteContext } from './context.ts';

/**
 * The state of one download. `pieces` starts empty and collects the received bytes, so that a later
 * call of `fetchContent` can resume after a broken link.
 */
export type Download = {
  readonly bundle: string;
  readonly digest: string;
  readonly pieces: Uint8Array[];
};

/** The content of a revision, or of one of its overlays, with the hub's signature. */
export type SignedContent = {
  readonly signature: string;
  /** Undefined while the revision is not stored. */
  read(): BundleContent | undefined;
};

type Piece = Infer<typeof PIECE>;

const METHOD = 'bundles/content';
const PIECE_BYTES = 64 * 1024;
const PIECES_MAX = Math.ceil(CONTENT_BYTES_MAX / PIECE_BYTES);
/** Enough for 5 kbit/s. */
const PIECE_DEADLINE_MS = 120_000;

/** The size of the hub's cache of encoded contents, which saves encoding them for each piece. */
const CACHE_BYTES_MAX = 32 * 1024 * 1024;

const QUESTION = v.object({ bundle: v.string(), digest: v.string(), offset: amount });
const PIECE = v.object({
  bytes: v.custom<Uint8Array>(
    (value) => value instanceof Uint8Array && value.length <= PIECE_BYTES,
  ),
  /** Only the last piece has it. */
  signature: v.optional(v.string()),
});

/** `find` must return only a content that is assigned to the site. */
export function serveRevisions(
  { channels, renewSignature }: Pick<HubContext, 'channels' | 'renewSignature'>,
  find: (site: string, bundle: string, digest: string) => SignedContent | undefined,
): void {
  let cache = { bytes: 0, encoded: new WeakMap<SignedContent, Buffer>() };
  const encode = (content: SignedContent): Buffer | undefined => {
    const read = content.read();
    if (read === undefined) return undefined;
    const whole = Buffer.from(canonicalText(read));
    if (cache.bytes + whole.length > CACHE_BYTES_MAX) cache = { bytes: 0, encoded: new WeakMap() };
    cache.bytes += whole.length;
    cache.encoded.set(content, whole);
    return whole;
  };
  channels.serve(METHOD, async (body, site): Promise<Piece> => {
    if (!v.is(QUESTION, body)) throw new SkeinError('remote-failed', 'the request is malformed');
    const { bundle, digest, offset } = body;
    const content = find(site, bundle, digest);
    const whole = content && (cache.encoded.get(content) ?? encode(content));
    if (content === undefined || whole === undefined)
      throw new SkeinError('remote-failed', 'the hub has no such revision for this site');
    const end = offset + PIECE_BYTES;
    const bytes = whole.subarray(offset, end);
    if (end < whole.length) return { bytes };
    return {
      bytes,
      signature: await renewSignature(signedText(bundle, digest), content.signature),
    };
  });
}

/** Resolves with the content as JSON. Rejects with data-damaged unless digest and signature fit. */
export async function fetchContent(
  context: Pick<SiteContext, 'channels' | 'verify'>,
  { bundle, digest, pieces }: Download,
  signal: AbortSignal,
): Promise<string> {
  const options = { deadlineMs: PIECE_DEADLINE_MS, signal };
  let signature: string | undefined;
  while (signature === undefined && pieces.length < PIECES_MAX) {
    const offset = pieces.reduce((sum, { length }) => sum + length, 0);
    const answer = await context.channels.request(HUB, METHOD, { bundle, digest, offset }, options);
    if (!v.is(PIECE, answer)) break;
    pieces.push(answer.bytes);
    signature = answer.signature;
  }
  const text = Buffer.concat(pieces.splice(0)).toString();
  if (digestOfText(text) !== digest)
    throw new SkeinError('data-damaged', 'the content does not match its digest');
  if (!(await context.verify(signedText(bundle, digest), String(signature))))
    throw new SkeinError('data-damaged', "the content is not signed with the hub's key");
  return text;
}
