/** The text that `skein fleet token` prints. Pure. */

import * as v from 'valibot';
import { type Infer, matching } from '../../../../../lib/schema.ts';
import { PUBLIC_KEY_PATTERN } from '../../../kinds/site.ts';
import { HUB_ADDRESSES, parseChecked, SITE_NAME } from './protocol.ts';

export type FleetToken = Infer<typeof TOKEN>;

const PREFIX = 'skein-fleet-1.';
const TOKEN = v.object({
  /** The secret is sent only to a peer that proves this key. */
  hubKey: matching(new RegExp(PUBLIC_KEY_PATTERN)),
  addresses: HUB_ADDRESSES.schema,
  id: v.string(),
  secret: v.string(),
  /** The name that the token fixes, as a default for the site; the hub has its own record of it. */
  site: v.optional(SITE_NAME),
});

export const encodeFleetToken = (token: FleetToken): string =>
  PREFIX + Buffer.from(JSON.stringify(token)).toString('base64url');

/** Undefined for any other text. Whitespace is ignored, since mail programs wrap lines. */
export function decodeFleetToken(text: string): FleetToken | undefined {
  const word = text.replace(/\s/g, '');
  if (!word.startsWith(PREFIX)) return undefined;
  return parseChecked(Buffer.from(word.slice(PREFIX.length), 'base64url').toString(), TOKEN);
}
