/**
 * The protobuf wire format: tags, varints and length-delimited fields, with every length checked.
 * src/api/protobuf/README.md compares it with a library.
 */

import { INT64_MAX, INT64_MIN, type Int64, toBigInt, toInt64 } from './exact-json.ts';

const INITIAL_BYTES = 1024;
/** Strings up to this length are copied character by character: cheaper than a native call. */
const SHORT_CHARS = 32;
/** Maximum bytes of a tag and a length or number. */
const HEAD_BYTES = 16;

/** Thrown for malformed bytes; the message is for the client. */
export class WireError extends Error {
  override readonly name = 'WireError';
}

export const WIRE = { varint: 0, fixed64: 1, bytes: 2, fixed32: 5 } as const;

/** Reads one message's fields in order. */
export class WireReader {
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get done(): boolean {
    return this.#offset >= this.#bytes.length;
  }

  /** The next field's number and wire type. */
  tag(): { readonly number: number; readonly wire: number } {
    const value = this.varint();
    const number = Math.floor(value / 8);
    if (number < 1) throw new WireError('proto: illegal tag 0');
    return { number, wire: value % 8 };
  }

  /** A varint that is a tag, a length or a flag. */
  varint(): number {
    return Number(this.int64());
  }

  /** A signed 64-bit varint. */
  int64(): Int64 {
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      const byte = this.#bytes[this.#offset++];
      if (byte === undefined) throw new WireError('unexpected EOF');
      const bits = byte & 0x7f;
      if (shift < 28) low += bits * 2 ** shift;
      else if (shift === 28) {
        low += (bits & 0x0f) * 2 ** 28;
        high += bits >>> 4;
      } else high += bits * 2 ** (shift - 32);
      if (byte >= 0x80) continue;
      const value = (high | 0) * 2 ** 32 + low;
      return Number.isSafeInteger(value) ? value : toInt64((BigInt(high | 0) << 32n) + BigInt(low));
    }
    throw new WireError('proto: integer overflow');
  }

  bytes(): Buffer {
    const length = this.varint();
    const end = this.#offset + length;
    if (length < 0 || end > this.#bytes.length) throw new WireError('unexpected EOF');
    const slice = this.#bytes.subarray(this.#offset, end);
    this.#offset = end;
    return slice;
  }

  double(): number {
    const at = this.#advance(8);
    return this.#bytes.readDoubleLE(at);
  }

  /** Skips an unknown field. */
  skip(wire: number): void {
    switch (wire) {
      case WIRE.varint:
        this.varint();
        return;
      case WIRE.fixed64:
        this.#advance(8);
        return;
      case WIRE.bytes:
        this.bytes();
        return;
      case WIRE.fixed32:
        this.#advance(4);
        return;
      default:
        throw new WireError(`proto: illegal wireType ${wire}`);
    }
  }

  #advance(length: number): number {
    const at = this.#offset;
    if (at + length > this.#bytes.length) throw new WireError('unexpected EOF');
    this.#offset = at + length;
    return at;
  }
}

/**
 * Writes protobuf into one growing buffer, front to back. The length of a nested message is known
 * only after it: one byte is reserved, and the message is moved if its length needs more. Builds
 * one message at a time. Undefined is omitted; zeros and empty strings are written.
 */
export class ProtoWriter {
  #buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES);
  #end = 0;

  string(number: number, value: string | undefined): void {
    if (value === undefined) return;
    this.#room(value.length * 3 + HEAD_BYTES);
    this.#varint(number * 8 + WIRE.bytes);
    if (value.length <= SHORT_CHARS && this.#ascii(value)) return;
    this.#varint(Buffer.byteLength(value));
    this.#end += this.#buffer.write(value, this.#end);
  }

  strings(number: number, values: readonly string[]): void {
    for (const value of values) this.string(number, value);
  }

  /** Writes the head of a field whose bytes the caller appends. */
  head(number: number, length: number): void {
    this.#room(HEAD_BYTES);
    this.#varint(number * 8 + WIRE.bytes);
    this.#varint(length);
  }

  bytes(number: number, value: Uint8Array): void {
    this.#room(value.length + HEAD_BYTES);
    this.head(number, value.length);
    this.#buffer.set(value, this.#end);
    this.#end += value.length;
  }

  bool(number: number, value: boolean | undefined): void {
    if (value !== undefined) this.integer(number, value ? 1 : 0);
  }

  /** A whole number of up to 64 bits, signed. */
  integer(number: number, value: Int64): void {
    this.#room(HEAD_BYTES);
    this.#varint(number * 8 + WIRE.varint);
    if (value >= 0 && value <= Number.MAX_SAFE_INTEGER) this.#varint(Number(value));
    else this.#signed(value);
  }

  double(number: number, value: number): void {
    this.#room(HEAD_BYTES);
    this.#varint(number * 8 + WIRE.fixed64);
    this.#end = this.#buffer.writeDoubleLE(value, this.#end);
  }

  /** A message as a field; `write` writes its fields. */
  nested(number: number, write: () => void): void {
    const start = this.open(number);
    write();
    this.close(start);
  }

  /** Starts a message as a field; pass the result to `close`. */
  open(number: number): number {
    this.#room(HEAD_BYTES);
    this.#varint(number * 8 + WIRE.bytes);
    this.#end++;
    return this.#end;
  }

  /** Ends the message that was opened last. */
  close(start: number): void {
    const length = this.#end - start;
    if (length >= 0x80) {
      this.#room(HEAD_BYTES);
      const more = varintBytes(length) - 1;
      this.#buffer.copyWithin(start + more, start, this.#end);
    }
    this.#end = start - 1;
    this.#varint(length);
    this.#end += length;
  }

  /** A copy of the written bytes. */
  finish(): Buffer {
    const written = Buffer.allocUnsafeSlow(this.#end);
    this.#buffer.copy(written, 0, 0, this.#end);
    return written;
  }

  /** Resets the buffer for another message. */
  clear(): void {
    this.#end = 0;
  }

  /** Writes length and text if the text is ASCII. */
  #ascii(value: string): boolean {
    const buffer = this.#buffer;
    const start = this.#end + 1;
    for (let index = 0; index < value.length; index++) {
      const code = value.charCodeAt(index);
      if (code >= 0x80) return false;
      buffer[start + index] = code;
    }
    buffer[this.#end] = value.length;
    this.#end = start + value.length;
    return true;
  }

  #varint(value: number): void {
    this.#end = writeVarint(this.#buffer, this.#end, value);
  }

  /** Two's complement in ten bytes, or integers beyond the precision of doubles. */
  #signed(value: Int64): void {
    let rest = BigInt.asUintN(64, clampInt64(value));
    while (rest >= 0x80n) {
      this.#buffer[this.#end++] = Number(rest & 0x7fn) | 0x80;
      rest >>= 7n;
    }
    this.#buffer[this.#end++] = Number(rest);
  }

  #room(bytes: number): void {
    if (this.#end + bytes <= this.#buffer.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(this.#buffer.length * 2, this.#end + bytes));
    this.#buffer.copy(larger, 0, 0, this.#end);
    this.#buffer = larger;
  }
}

/** Writes a non-negative number; returns the offset behind it. */
export function writeVarint(into: Uint8Array, offset: number, value: number): number {
  // Bitwise operators are limited to 32 bits.
  while (value >= 0x80000000) {
    into[offset++] = (value % 0x80) | 0x80;
    value = Math.floor(value / 0x80);
  }
  while (value >= 0x80) {
    into[offset++] = (value & 0x7f) | 0x80;
    value >>>= 7;
  }
  into[offset++] = value;
  return offset;
}

/** Bytes that a length takes on the wire. */
export function varintBytes(value: number): number {
  let bytes = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes++;
  return bytes;
}

/** Earlier releases stored the largest 64-bit integer as 2^63, which must not become negative. */
function clampInt64(value: Int64): bigint {
  const whole = typeof value === 'bigint' ? value : toBigInt(Math.trunc(value));
  if (whole > INT64_MAX) return INT64_MAX;
  if (whole < INT64_MIN) return INT64_MIN;
  return whole;
}
