/** The key of a hub: its signatures, those of its former keys, and its replacement. */

import type { Client } from '../../../../../client/types.ts';
import type { FleetTransport } from '../../../../../contracts/fleet-transport.ts';
import { ROTATIONS_MAX } from '../../../kinds/site.ts';
import type { Succession } from '../wire/protocol.ts';
import { publicKeyOf, signSuccession } from '../wire/succession.ts';
import { changeIdentity, type HubIdentity, hubIdentityIn } from './hub-identity.ts';

type Components = { readonly client: Client; readonly transport: FleetTransport };

/** The key during one run of the hub. Replacing the key ends that run. */
export class HubKey {
  readonly peerId: string;
  readonly successions: readonly Succession[];
  readonly #transport: FleetTransport;
  readonly #key: Uint8Array;

  constructor(transport: FleetTransport, { key, successions = [] }: HubIdentity) {
    this.#transport = transport;
    this.#key = Buffer.from(key, 'base64');
    this.peerId = transport.peerIdOf(this.#key);
    this.successions = successions;
  }

  sign(text: string): Promise<string> {
    return this.#transport.sign(this.#key, text);
  }

  hasSigned(text: string, signature: string): Promise<boolean> {
    return this.#transport.verify(this.peerId, text, signature);
  }

  /**
   * True if a former key of the hub made the signature. That key may have been stolen, so trust the
   * text only if the hub's own state confirms it.
   */
  async hasFormerlySigned(text: string, signature: string): Promise<boolean> {
    for (const { from } of this.successions.toReversed()) {
      if (await this.#transport.verify(from, text, signature)) return true;
    }
    return false;
  }
}

/** Makes `nextKey`, or else the prepared key, the hub's key. The same write deletes the old key. */
export function replaceHubKey({ client, transport }: Components, nextKey?: string): Promise<void> {
  return changeIdentity(client, async ({ nextKey: prepared, ...identity }) => {
    const key = nextKey ?? prepared ?? identity.key;
    if (key === identity.key) return identity;
    const succession = await signSuccession(transport, identity.key, key);
    const successions = [...(identity.successions ?? []), succession].slice(-ROTATIONS_MAX);
    return { ...identity, key, successions };
  });
}

/**
 * Finishes a prepared rotation if a caller already trusts the prepared key. That key is never
 * revealed before the rotation, so the hub must have finished the rotation once, and then been
 * restored from an earlier backup.
 */
export async function maybeResumeRotation(components: Components, trusted: unknown): Promise<void> {
  const { nextKey } = hubIdentityIn(components.client) ?? {};
  if (nextKey !== undefined && publicKeyOf(components.transport, nextKey) === trusted)
    await replaceHubKey(components);
}
