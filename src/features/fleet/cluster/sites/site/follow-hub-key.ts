/** Dials a hub that may have replaced its key since the site last saw it. See ../README.md. */

import type {
  DialOptions,
  FleetConnection,
  FleetTransport,
} from '../../../../../contracts/fleet-transport.ts';
import {
  expectMessage,
  HUB_KEYS,
  type HubKeys,
  METHODS,
  REQUEST_DEADLINE_MS,
} from '../wire/protocol.ts';
import { lineageOf } from '../wire/succession.ts';

/** The fields of a site's identity that a rotation of the hub changes. */
export type NewHubKey = { readonly hubKey: string; readonly formerHubKeys: readonly string[] };

type Dial = DialOptions & { readonly peerId: string };

/** The handlers of a connection that only sends requests. */
export const SERVES_NOTHING = { request: () => undefined, stream: () => undefined };

/**
 * Dials the hub whose key is `peerId`, and resolves with the connection. If the hub proves that it
 * has replaced that key, resolves with the new key instead, which the caller stores before it dials
 * again. Otherwise rejects with the error of the dial.
 */
export async function dialOrFollow(
  transport: FleetTransport,
  options: Dial,
): Promise<FleetConnection | NewHubKey> {
  const others: string[] = [];
  try {
    return await transport.dial({ ...options, onOtherKey: (address) => others.push(address) });
  } catch (error) {
    for (const address of others) {
      const found = await findSuccessor(transport, { ...options, addresses: [address] }).catch(
        () => undefined,
      );
      if (found !== undefined) return found;
    }
    throw error;
  }
}

/**
 * Asks the hub for its key successions, and closes the connection. Rejects with remote-failed if
 * the hub runs release 0.4.0.
 */
export async function askForKeys(
  connection: FleetConnection,
  trusted: string,
  signal?: AbortSignal,
): Promise<HubKeys> {
  const answer = await connection
    .request(METHODS.keys, trusted, { deadlineMs: REQUEST_DEADLINE_MS, ...(signal && { signal }) })
    .finally(() => connection.close('the keys are known'));
  return expectMessage(answer, HUB_KEYS);
}

/**
 * Asks the peer at an address to prove that its key replaces `options.peerId`. The peer is not
 * trusted yet, so the connection uses a throwaway key and has no handlers.
 */
async function findSuccessor(
  transport: FleetTransport,
  options: Dial,
): Promise<NewHubKey | undefined> {
  const anonymous = { key: await transport.createKey(), handlers: SERVES_NOTHING };
  const connection = await transport.dial({ ...options, ...anonymous, peerId: undefined });
  const { successions } = await askForKeys(connection, options.peerId, options.signal);
  const [, ...formerHubKeys] = await lineageOf(transport, connection.peerId, successions);
  return formerHubKeys.includes(options.peerId)
    ? { hubKey: connection.peerId, formerHubKeys }
    : undefined;
}
