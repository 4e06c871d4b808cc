/**
 * A succession is a statement, signed by an old key, that a new key replaces it. With these, hubs
 * and sites prove their new keys to a peer that knows an old one.
 */

import type { FleetTransport } from '../../../../../contracts/fleet-transport.ts';
import type { Succession } from './protocol.ts';

const statement = (from: string, to: string): string => `skein fleet succession\n${from}\n${to}`;

/** Returns a new private key in base64, which is how keys are stored. */
export const newKey = async (transport: FleetTransport): Promise<string> =>
  Buffer.from(await transport.createKey()).toString('base64');

/** The peer id of a stored key. */
export const publicKeyOf = (transport: FleetTransport, key: string): string =>
  transport.peerIdOf(Buffer.from(key, 'base64'));

/** Signs that `nextKey` replaces `key`. Both are private keys in base64. */
export async function signSuccession(
  transport: FleetTransport,
  key: string,
  nextKey: string,
): Promise<Succession> {
  const [from, to] = [publicKeyOf(transport, key), publicKeyOf(transport, nextKey)];
  const signature = await transport.sign(Buffer.from(key, 'base64'), statement(from, to));
  return { from, to, signature };
}

/** Returns `peerId` and the keys that it is proven to replace, the newest first. */
export async function lineageOf(
  transport: FleetTransport,
  peerId: string,
  successions: readonly Succession[] = [],
): Promise<string[]> {
  const lineage = [peerId];
  for (const { from, to, signature } of successions.toReversed()) {
    if (to !== lineage.at(-1) || !(await transport.verify(from, statement(from, to), signature)))
      break;
    lineage.push(from);
  }
  return lineage;
}
