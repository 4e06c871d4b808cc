/**
 * The pings with which two nodes try endpoints. A datagram is `skn`, the number of the device, 8 bytes
 * that name the sender to the receiver alone, a JSON message, and 16 bytes of HMAC-SHA256. Spaces after
 * the message make a probe as large as WireGuard's datagram for a packet of `mtu` bytes.
 */

import { createHmac, hkdfSync, timingSafeEqual } from 'node:crypto';
import { type KeyPair, sharedSecretOf } from '../keys.ts';

export type PingMessage =
  /** `outer`: the sender's endpoints as other nodes see them. */
  | { readonly ping: string; readonly outer: readonly string[] }
  /** `seenAs`: the source of the ping. */
  | { readonly pong: string; readonly seenAs: string }
  /** An echo answers a probe, and is as large. */
  | { readonly probe: string; readonly mtu: number }
  | { readonly echo: string; readonly mtu: number };

/** The sender's tag and the HMAC key for one direction between two WireGuard keys. */
type Direction = { readonly tag: Buffer; readonly key: Buffer };
export type PingKeys = { readonly sending: Direction; readonly receiving: Direction };

/** WireGuard's own messages begin with a byte from 1 to 4. */
export const PING_MAGIC = Buffer.from('skn');
const TAG_AT = PING_MAGIC.length + 1;
const TAG_BYTES = 8;
const KEY_BYTES = 32;
const MAC_BYTES = 16;
/** WireGuard's header and authentication tag. */
const WIREGUARD_BYTES = 32;

/** Undefined for a public key of low order, with which WireGuard makes no session either. */
export function pingKeysOf(own: KeyPair, publicKey: string): PingKeys | undefined {
  const secret = sharedSecretOf(own, publicKey);
  if (secret === undefined) return undefined;
  const from = (sender: string): Direction => {
    const bytes = Buffer.from(
      hkdfSync('sha256', secret, sender, 'skein path ping', TAG_BYTES + KEY_BYTES),
    );
    return { tag: bytes.subarray(0, TAG_BYTES), key: bytes.subarray(TAG_BYTES) };
  };
  return { sending: from(own.publicKey), receiving: from(publicKey) };
}

/** The datagram for the port of `device`, which is 0 or 1. */
export function encodePing({ sending }: PingKeys, device: number, message: PingMessage): Buffer {
  const bytes = 'mtu' in message ? message.mtu + WIREGUARD_BYTES : 0;
  const body = Buffer.from(JSON.stringify(message).padEnd(bytes - TAG_AT - TAG_BYTES - MAC_BYTES));
  const signed = Buffer.concat([PING_MAGIC, Buffer.of(device), sending.tag, body]);
  return Buffer.concat([signed, macOf(sending, signed)]);
}

/**
 * The sender's tag in a datagram. It equals the `tagOf` of the keys that can decode the datagram.
 */
export const senderOf = (datagram: Buffer): string =>
  datagram.toString('hex', TAG_AT, TAG_AT + TAG_BYTES);

export const tagOf = ({ receiving }: PingKeys): string => receiving.tag.toString('hex');

/** Undefined unless the peer has sent it, and it is well formed. */
export function decodePing({ receiving }: PingKeys, datagram: Buffer): PingMessage | undefined {
  if (datagram.length < TAG_AT + TAG_BYTES + MAC_BYTES) return undefined;
  const [signed, mac] = [datagram.subarray(0, -MAC_BYTES), datagram.subarray(-MAC_BYTES)];
  if (!timingSafeEqual(mac, macOf(receiving, signed))) return undefined;
  try {
    const text = signed.toString('utf8', TAG_AT + TAG_BYTES);
    const fields = JSON.parse(text) as Record<string, unknown>;
    const { ping, outer, pong, seenAs, probe, echo, mtu } = fields;
    if (mtu === 0 || mtu === datagram.length - WIREGUARD_BYTES) {
      if (isText(probe)) return { probe, mtu };
      if (isText(echo)) return { echo, mtu };
    }
    if (isText(ping) && Array.isArray(outer) && outer.every(isText)) return { ping, outer };
    return isText(pong) && isText(seenAs) ? { pong, seenAs } : undefined;
  } catch {
    return undefined;
  }
}

const TEXT_LENGTH_MAX = 64;
const isText = (value: unknown): value is string =>
  typeof value === 'string' && value.length <= TEXT_LENGTH_MAX;

const macOf = ({ key }: Direction, signed: Buffer): Buffer =>
  createHmac('sha256', key).update(signed).digest().subarray(0, MAC_BYTES);
