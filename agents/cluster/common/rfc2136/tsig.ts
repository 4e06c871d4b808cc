/** Transaction signatures (RFC 8945): signs a request and verifies the messages that answer it. */

import { createHmac, timingSafeEqual } from 'node:crypto';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { decodeName, encodeName, encodeRecord, type Response, uint16s } from './message.ts';

export type TsigKey = {
  readonly name: string;
  /** One of TSIG_ALGORITHMS. */
  readonly algorithm: string;
  readonly secret: Buffer;
};

/** Without HMAC-MD5, which RFC 8945 forbids. */
export const TSIG_ALGORITHMS = [1, 224, 256, 384, 512].map((bits) => `hmac-sha${bits}`);

const FUDGE_SECONDS = 300;
/** The most unsigned messages in a row within a transfer (RFC 8945, 5.3.1). */
const UNSIGNED_MAX = 99;
const ADDITIONAL_COUNT_OFFSET = 10;
/** The size of the TSIG fields Time Signed and Fudge together. */
const TIMERS_BYTES = 8;
const CLOCKS_DIFFER = `the clocks of the server and of this node differ by over ${FUDGE_SECONDS} s: synchronize both clocks`;
const ERRORS: Readonly<Record<number, string>> = {
  16: 'the server rejects the signature (BADSIG): check tsig-secret',
  17: 'the server does not know the key (BADKEY): check tsig-key-name and tsig-algorithm',
  18: CLOCKS_DIFFER,
};

/** One signed request and its responses. Each signature covers the one before it. */
export class TsigExchange {
  /** The request with its TSIG record. */
  readonly request: Buffer;
  readonly #key: TsigKey;
  #mac: Buffer;
  #unsigned: Buffer[] = [];
  #isFirst = true;

  constructor(key: TsigKey, message: Buffer, nowMs: number) {
    this.#key = key;
    const timers = uint16s(0, 0, 0, FUDGE_SECONDS);
    timers.writeUIntBE(Math.floor(nowMs / 1000), 0, 6);
    const noError = uint16s(0, 0);
    this.#mac = this.#digest([message, this.#variables(timers, noError)]);
    const id = message.subarray(0, 2);
    const parts = [encodeName(key.algorithm), timers, sized(this.#mac), id, noError];
    const data = Buffer.concat(parts).toString('latin1');
    const record = encodeRecord({ name: key.name, type: 'TSIG', class: 'ANY', data });
    this.request = Buffer.concat([message, record]);
    this.request.writeUInt16BE(1, ADDITIONAL_COUNT_OFFSET);
  }

  /** True if a signature covers every message so far. Until then their content is not to be used. */
  get isVerified(): boolean {
    return !this.#isFirst && this.#unsigned.length === 0;
  }

  /** Takes the next message. Throws config-invalid, with the remedy, unless the key signed it. */
  verify(bytes: Buffer, { signature, rcode }: Response, nowMs: number): void {
    if (signature === undefined) {
      if (this.#isFirst || this.#unsigned.push(bytes) > UNSIGNED_MAX)
        fail(`the answer (${rcode}) is not signed: check server, and that it knows the key`);
      return;
    }
    const { data, offset } = signature;
    const { name: algorithm, end } = decodeName(data, 0);
    const timers = data.subarray(end, end + TIMERS_BYTES);
    const macStart = end + TIMERS_BYTES + 2;
    const macEnd = macStart + data.readUInt16BE(macStart - 2);
    const error = data.readUInt16BE(macEnd + 2);
    if (error !== 0) fail(ERRORS[error] ?? `the server reports TSIG error ${error}`);

    // The message as it was before it was signed.
    const message = Buffer.from(bytes.subarray(0, offset));
    data.copy(message, 0, macEnd, macEnd + 2);
    message.writeUInt16BE(bytes.readUInt16BE(ADDITIONAL_COUNT_OFFSET) - 1, ADDITIONAL_COUNT_OFFSET);
    const variables = this.#isFirst ? this.#variables(timers, data.subarray(macEnd + 2)) : timers;
    const expected = this.#digest([sized(this.#mac), ...this.#unsigned, message, variables]);
    const mac = data.subarray(macStart, macEnd);
    const isOurKey = signature.key === this.#key.name && algorithm === this.#key.algorithm;
    if (!isOurKey || mac.length !== expected.length || !timingSafeEqual(mac, expected))
      fail('the answer has a wrong signature: check server, and that nothing alters its messages');
    if (Math.abs(timers.readUIntBE(0, 6) - nowMs / 1000) > timers.readUInt16BE(6))
      fail(CLOCKS_DIFFER);
    this.#mac = expected;
    this.#unsigned = [];
    this.#isFirst = false;
  }

  /** The TSIG variables (RFC 8945, 4.3.3). `tail` holds the error code and the other data. */
  #variables(timers: Buffer, tail: Buffer): Buffer {
    const { name, algorithm } = this.#key;
    const classAnyAndTtl = uint16s(255, 0, 0);
    return Buffer.concat([encodeName(name), classAnyAndTtl, encodeName(algorithm), timers, tail]);
  }

  #digest(parts: readonly Buffer[]): Buffer {
    const hmac = createHmac(this.#key.algorithm.replace('hmac-', ''), this.#key.secret);
    for (const part of parts) hmac.update(part);
    return hmac.digest();
  }
}

/** Prefixes the bytes with their 16-bit length, as needed for a MAC or a message on TCP. */
export function sized(bytes: Buffer): Buffer {
  return Buffer.concat([uint16s(bytes.length), bytes]);
}

function fail(message: string): never {
  throw new SkeinError('config-invalid', message);
}
