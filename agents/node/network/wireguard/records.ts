/**
 * The key record that each node publishes on its Node. It is signed with the node's identity, so
 * permission to write Nodes is not enough to set a key, and a removed member's record is void.
 */

import type { Node } from '../../../../src/resources/generated/kinds.ts';
import { KEYS_ANNOTATION } from '../encryption.ts';
import { isKey } from './keys.ts';

/** The fields that only the record of an undialable node has. */
export type NatRecord = {
  /** The nodes that can be dialled, and that this node reaches directly. */
  readonly relays?: readonly string[];
  /** The node's address as its mesh peers see it. Only set while it has no relays. */
  readonly outerAddress?: string;
};

export type KeyRecord = NatRecord & {
  /** Newest first; two during a rotation. */
  readonly keys: readonly {
    readonly generation: number;
    readonly publicKey: string;
    /** Fingerprints of the peers' keys that may send to this one. */
    readonly accepts: readonly string[];
  }[];
  /** The oldest generation that the node's routes use. */
  readonly sending: number;
  /** The node has encryption off: it has tunnels only where one end cannot be dialled. */
  readonly natOnly?: true;
};

/** The identities of the cluster's members. */
export type Identities = {
  /** This node's private key. */
  readonly secret: Uint8Array;
  sign(text: string): Promise<string>;
  /** The peer id of the member that runs a node. */
  peerOf(nodeName: string): string | undefined;
  verify(peer: string, text: string, signature: string): Promise<boolean>;
};

type Verified = { readonly source: string; readonly record: KeyRecord | undefined };

/** Names a key in `accepts`. It only orders the steps of a rotation, and grants nothing. */
export const fingerprintOf = (publicKey: string): string => publicKey.slice(0, 8);

export class KeyRecords {
  readonly #identities: Identities;
  #verified = new Map<string, Verified>();

  constructor(identities: Identities) {
    this.#identities = identities;
  }

  /** The value of KEYS_ANNOTATION for this node. */
  async encode(nodeName: string, record: KeyRecord): Promise<string> {
    const signature = await this.#identities.sign(signedText(nodeName, record));
    return JSON.stringify({ ...record, signature });
  }

  /** The valid records by node name. Only changed ones are verified again. */
  async read(nodes: readonly Node[]): Promise<ReadonlyMap<string, KeyRecord>> {
    const verified = new Map<string, Verified>();
    const records = new Map<string, KeyRecord>();
    for (const { name, annotations } of nodes.map(({ metadata }) => metadata)) {
      const text = annotations?.[KEYS_ANNOTATION];
      const peer = this.#identities.peerOf(name);
      if (text === undefined || peer === undefined) continue;
      const source = `${peer} ${text}`;
      const known = this.#verified.get(name);
      const record = known?.source === source ? known.record : await this.#decode(name, peer, text);
      verified.set(name, { source, record });
      if (record) records.set(name, record);
    }
    this.#verified = verified;
    return records;
  }

  async #decode(nodeName: string, peer: string, text: string): Promise<KeyRecord | undefined> {
    try {
      const { signature, ...record } = JSON.parse(text) as KeyRecord & { signature: string };
      const isSigned = await this.#identities.verify(peer, signedText(nodeName, record), signature);
      return isSigned && isWellFormed(record) ? record : undefined;
    } catch {
      return undefined;
    }
  }
}

/** The prefix keeps the signature from being valid in another protocol, or for another node. */
const signedText = (nodeName: string, record: KeyRecord): string =>
  `${KEYS_ANNOTATION}\n${nodeName}\n${JSON.stringify(record)}`;

const isWellFormed = ({ keys, sending, relays = [], outerAddress = '' }: KeyRecord): boolean =>
  Array.isArray(relays) &&
  typeof outerAddress === 'string' &&
  Number.isSafeInteger(sending) &&
  keys.every(
    ({ generation, publicKey, accepts }) =>
      Number.isSafeInteger(generation) && isKey(publicKey) && Array.isArray(accepts),
  );
