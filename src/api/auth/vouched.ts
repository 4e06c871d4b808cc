/**
 * Marks the connections that a fleet's hub has opened. The hub vouches for their user, who is
 * therefore known before the first request arrives.
 */

import type { Duplex } from 'node:stream';
import type { Vouched } from '../../contracts/site-access.ts';
import type { HttpRequest } from '../types.ts';

const VOUCHED = Symbol('vouched user');
type Marked = Duplex & { [VOUCHED]?: Vouched };

/** From now on, credentials in the connection's requests are ignored. */
export function vouchFor(connection: Marked, vouched: Vouched): void {
  connection[VOUCHED] = vouched;
}

/** The user that the hub vouches for; undefined for a request that arrived on the API's port. */
export function vouchedOf({ socket }: HttpRequest): Vouched | undefined {
  return (socket as Marked)[VOUCHED];
}
