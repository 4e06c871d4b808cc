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

/** For a connection that only asks. */
export const SERVES_NOTHING = { request: () => undefined, stream: () => undefined };

/**
 * Resolves with the connection, or with the key that `peerId` has named as its successor, which the
 * caller stores before it dials again. Rejects as the dial does.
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

/** Asks once, and closes the connection. A hub of release 0.4.0 rejects with remote-failed. */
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

/** Whoever answers is unknown, so it gets neither the site's key nor its handlers. */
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
