/** The key of a hub: its signatures, those of its former keys, and its replacement. */

import type { Client } from '../../../../../client/types.ts';
import type { FleetTransport } from '../../../../../contracts/fleet-transport.ts';
import { ROTATIONS_MAX } from '../../../kinds/site.ts';
import type { Succession } from '../wire/protocol.ts';
import { publicKeyOf, signSuccession } from '../wire/succession.ts';
import { changeIdentity, type HubIdentity, hubIdentityIn } from './hub-identity.ts';

type Components = { readonly client: Client; readonly transport: FleetTransport };

/** For one run of the hub, which a new key ends. */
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

  /** A former key may be stolen, so this proves only what the hub's own state confirms. */
  async hasFormerlySigned(text: string, signature: string): Promise<boolean> {
    for (const { from } of this.successions.toReversed()) {
      if (await this.#transport.verify(from, text, signature)) return true;
    }
    return false;
  }
}

/** Puts `nextKey`, or else the prepared key, in use. The same write deletes the present one. */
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
 * Nobody is told of a prepared key. So a caller that trusts it shows that the rotation was finished
 * in a state that the hub has lost.
 */
export async function maybeResumeRotation(components: Components, trusted: unknown): Promise<void> {
  const { nextKey } = hubIdentityIn(components.client) ?? {};
  if (nextKey !== undefined && publicKeyOf(components.transport, nextKey) === trusted)
    await replaceHubKey(components);
}
