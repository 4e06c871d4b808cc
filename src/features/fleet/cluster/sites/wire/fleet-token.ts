/** The text that `skein fleet token` prints. Pure. */

import { isText, optional, withFields } from '../../../../../lib/shapes.ts';
import { PUBLIC_KEY_PATTERN } from '../../../kinds/site.ts';
import { HUB_ADDRESSES, isSiteName, matching, parseShaped } from './protocol.ts';

export type FleetToken = {
  /** The secret is sent only to a peer that proves this key. */
  readonly hubKey: string;
  readonly addresses: readonly string[];
  readonly id: string;
  readonly secret: string;
  /** The name that the token fixes, as a default for the site; the hub has its own record of it. */
  readonly site?: string | undefined;
};

const PREFIX = 'skein-fleet-1.';
const isToken = withFields({
  hubKey: matching(PUBLIC_KEY_PATTERN),
  addresses: HUB_ADDRESSES.shape,
  id: isText,
  secret: isText,
  site: optional(isSiteName),
});

export const encodeFleetToken = (token: FleetToken): string =>
  PREFIX + Buffer.from(JSON.stringify(token)).toString('base64url');

/** Undefined for any other text. Whitespace is ignored, since mail programs wrap lines. */
export function decodeFleetToken(text: string): FleetToken | undefined {
  const word = text.replace(/\s/g, '');
  if (!word.startsWith(PREFIX)) return undefined;
  return parseShaped(Buffer.from(word.slice(PREFIX.length), 'base64url').toString(), isToken);
}
