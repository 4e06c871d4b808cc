/** Asks a peer that is no member here whether it would refuse this node, and why. */

import { type Clock, systemClock } from '../lib/clock.ts';
import { decode, encode } from '../lib/codec.ts';
import { parseRefusal, type Refusal } from './introduction.ts';
import { CONTROL_PROTOCOL } from './link.ts';
import type { JoinableMesh } from './mesh.ts';
import type { PeerId, RequestOptions } from './types.ts';

/**
 * Sent in place of a hello message, so that a peer which still admits this node does not turn the
 * connection into a link.
 */
const QUESTION = encode('refusal?');

/** Resolves with undefined if the peer cannot be reached, or gives no reason. Never rejects. */
export async function askRefusal(
  mesh: Pick<JoinableMesh, 'approach'>,
  { peer, addresses }: { readonly peer: PeerId; readonly addresses: readonly string[] },
  { clock = systemClock, ...options }: RequestOptions & { readonly clock?: Clock },
): Promise<Refusal | undefined> {
  const dialable = addresses.map((one) => (one.includes('/p2p/') ? one : `${one}/p2p/${peer}`));
  const stream = await mesh.approach(peer, dialable, CONTROL_PROTOCOL, options).catch(() => {});
  if (!stream) return undefined;
  const timer = clock.after(options.deadlineMs, () => stream.abort());
  try {
    await stream.send(QUESTION);
    for await (const frame of stream.frames) return parseRefusal(decode(frame));
    return undefined;
  } catch {
    return undefined;
  } finally {
    timer.cancel();
    stream.abort();
  }
}
