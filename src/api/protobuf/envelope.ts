/**
 * The envelope of messages in responses and bodies: four magic bytes and runtime.Unknown, which
 * contains the object's kind and bytes.
 */

import { ProtoWriter, varintBytes } from '../../lib/protobuf.ts';
import { encodeMessage } from './encode.ts';
import { messageOfKind } from './messages.ts';

/** Prefix of every body and response. */
export const MAGIC = Buffer.from([0x6b, 0x38, 0x73, 0x00]);

const out = new ProtoWriter();

/** Everything before the `length` bytes of an object's message; nothing follows them. */
export function envelopeHead(apiVersion: string, kind: string, length: number): Buffer {
  out.clear();
  out.nested(1, () => {
    out.string(1, apiVersion);
    out.string(2, kind);
  });
  out.head(2, length);
  return Buffer.concat([MAGIC, out.finish()]);
}

/** Encodes a JSON value with its envelope; undefined for kinds without a message, such as Table. */
export function encodeProtobuf(value: unknown): Buffer | undefined {
  const { apiVersion = '', kind = '' } = value as { apiVersion?: string; kind?: string };
  const message = messageOfKind(apiVersion, kind);
  if (message === undefined) return undefined;
  const bytes = encodeMessage(message, value);
  return Buffer.concat([envelopeHead(apiVersion, kind, bytes.length), bytes]);
}

/**
 * A watch event: a length of four bytes, and a WatchEvent around the object with its own envelope.
 * `object` is given in parts.
 */
export function watchFrame(type: string, object: readonly Buffer[]): Buffer {
  let length = 0;
  for (const piece of object) length += piece.length;
  out.clear();
  out.string(1, type);
  // A RawExtension, whose only field is `raw`.
  out.head(2, 1 + varintBytes(length) + length);
  out.head(1, length);
  const head = out.finish();
  const prefix = Buffer.allocUnsafe(4);
  prefix.writeUInt32BE(head.length + length);
  return Buffer.concat([prefix, head, ...object]);
}
