/**
 * A member's addresses, signed by that member: libp2p's signed peer record. Members that forward a
 * record cannot change it. Of two records of one member, the record with the higher sequence number
 * is newer, whichever arrives first.
 */

import { peerIdFromPrivateKey, peerIdFromPublicKey } from '@libp2p/peer-id';
import { PeerRecord, RecordEnvelope } from '@libp2p/peer-record';
import { multiaddr } from '@multiformats/multiaddr';
import type { Identity } from './identity.ts';
import type { PeerId } from './types.ts';

export type AddressRecord = {
  readonly peer: PeerId;
  readonly addresses: readonly string[];
  readonly sequence: number;
  /** The signed envelope as sent. */
  readonly envelope: Uint8Array;
};

/** Most addresses in one record. */
const ADDRESSES_MAX = 16;
/** Longest envelope accepted; fits a datagram. */
export const ENVELOPE_BYTES_MAX = 1200;

/** Signs our addresses. Those beyond ADDRESSES_MAX are left out. */
export async function signAddresses(
  identity: Identity,
  addresses: readonly string[],
  sequence: number,
): Promise<AddressRecord> {
  const record = new PeerRecord({
    peerId: peerIdFromPrivateKey(identity.privateKey),
    multiaddrs: addresses.slice(0, ADDRESSES_MAX).map((address) => multiaddr(bare(address))),
    seqNumber: BigInt(sequence),
  });
  const envelope = (await RecordEnvelope.seal(record, identity.privateKey)).marshal();
  return { ...contentOf(record), envelope };
}

/**
 * Decodes an envelope without verifying its signature, to check first whether it is new. Undefined
 * if it is malformed.
 */
export function readAddresses(envelope: Uint8Array): AddressRecord | undefined {
  if (envelope.length > ENVELOPE_BYTES_MAX) return undefined;
  try {
    const { payload } = RecordEnvelope.createFromProtobuf(envelope);
    const content = contentOf(PeerRecord.createFromProtobuf(payload));
    const fits = content.addresses.length > 0 && content.addresses.length <= ADDRESSES_MAX;
    return fits && Number.isSafeInteger(content.sequence) ? { ...content, envelope } : undefined;
  } catch {
    return undefined;
  }
}

/** True if the record is signed by the member that it names. */
export async function isSigned(record: AddressRecord): Promise<boolean> {
  try {
    const { publicKey } = await RecordEnvelope.openAndCertify(record.envelope, PeerRecord.DOMAIN);
    return peerIdFromPublicKey(publicKey).toString() === record.peer;
  } catch {
    return false;
  }
}

function contentOf(record: PeerRecord): Omit<AddressRecord, 'envelope'> {
  const { peerId, multiaddrs, seqNumber } = record;
  const addresses = multiaddrs.map((address) => bare(address.toString()));
  return { peer: peerId.toString(), addresses, sequence: Number(seqNumber) };
}

const bare = (address: string): string => address.replace(/\/p2p\/[^/]+$/, '');
