/**
 * A connection that is secured by Noise. libp2p's library runs the handshake, and keeps the keys
 * and nonces. This class splits and writes the messages: two bytes of length, then the ciphertext.
 * The library's own stream does that with several lists, two events and an exception per message,
 * and writes the length and the ciphertext separately.
 */

import type { Socket } from 'node:net';
import type { AbortOptions, MessageStream, SecuredConnection } from '@libp2p/interface';
import { AbstractMessageStream, type SendResult } from '@libp2p/utils';
import type { Uint8ArrayList } from 'uint8arraylist';
import { readUint16, writeUint16 } from './big-endian.ts';
import { ciphersOf, maybeTakeSocket, type NoiseCiphers } from './libp2p-internals.ts';
import { TAG_BYTES } from './noise-ciphers.ts';
import { BUFFER_OVERHEAD_BYTES, RecordSplitter } from './record-splitter.ts';

/** A call of the library's `secureOutbound` or `secureInbound`. */
export type Handshake = (stream: MessageStream) => Promise<SecuredConnection>;

export type Role = keyof typeof HANDSHAKE_MESSAGES;

type Phase =
  | {
      readonly kind: 'handshake';
      readonly stream: HandshakeStream;
      messagesLeft: number;
      /** Messages that follow the handshake's last, and wait until the library has checked it. */
      readonly early: Uint8Array[];
      earlyBytes: number;
    }
  | { readonly kind: 'secured'; readonly ciphers: NoiseCiphers };

/** How many of the three messages of the XX handshake each side receives. */
const HANDSHAKE_MESSAGES = { initiator: 1, responder: 2 } as const;
const LENGTH_BYTES = 2;
const TEXT_BYTES_MAX = 65_535 - TAG_BYTES;
const EARLY_BYTES_MAX = 4 * 1024 * 1024;

export class NoiseStream extends AbstractMessageStream {
  /** Gets decrypted bytes in place of a `message` event, unless they had to wait in the buffer. */
  onBytes: ((bytes: Uint8Array) => void) | undefined;
  readonly #carrier: MessageStream;
  /** The socket below `carrier`, if it is read and written directly. */
  #socket: Socket | undefined;
  #phase: Phase;
  readonly #input = new RecordSplitter(
    { headerBytes: LENGTH_BYTES, payloadBytesOf: readUint16 },
    (bytes, start, end) => this.#onMessage(bytes, start, end),
  );

  /** Runs `handshake` on `carrier`, and rejects as the handshake does. */
  static async secure(
    carrier: MessageStream,
    role: Role,
    handshake: Handshake,
  ): Promise<SecuredConnection & { readonly connection: NoiseStream }> {
    const stream = new HandshakeStream(carrier);
    const connection = new NoiseStream(carrier, role, stream);
    const secured = await handshake(stream);
    connection.#becomeSecured(ciphersOf(secured.connection));
    return { ...secured, connection };
  }

  private constructor(carrier: MessageStream, role: Role, stream: HandshakeStream) {
    super({ log: carrier.log, direction: carrier.direction });
    this.#carrier = carrier;
    const messagesLeft = HANDSHAKE_MESSAGES[role];
    this.#phase = { kind: 'handshake', stream, messagesLeft, early: [], earlyBytes: 0 };
    carrier.addEventListener('message', ({ data }) => this.#input.push(data.subarray()));
    carrier.addEventListener('drain', () => this.safeDispatchEvent('drain'));
    carrier.addEventListener('remoteCloseWrite', () => this.#onCarrierEnd());
    carrier.addEventListener('close', ({ error }) => this.#onCarrierClose(error));
    if (carrier.status !== 'open') this.#onCarrierClose(undefined);
  }

  override send(data: Uint8Array | Uint8ArrayList): boolean {
    const isIdle =
      this.writeStatus === 'writable' && !this.writableNeedsDrain && this.writeBufferLength === 0;
    if (!isIdle) return super.send(data);
    try {
      this.writableNeedsDrain = !this.#write(data instanceof Uint8Array ? data : data.subarray());
    } catch (error) {
      this.abort(error as Error);
      throw error;
    }
    return !this.writableNeedsDrain;
  }

  sendData(data: Uint8ArrayList): SendResult {
    return { sentBytes: data.byteLength, canSendMore: this.#write(data.subarray()) };
  }

  close(options?: AbortOptions): Promise<void> {
    return this.#carrier.close(options);
  }

  sendReset(error: Error): void {
    this.#carrier.abort(error);
  }

  sendPause(): void {
    this.#carrier.pause();
  }

  sendResume(): void {
    this.#carrier.resume();
  }

  #becomeSecured(ciphers: NoiseCiphers): void {
    const early = this.#phase.kind === 'handshake' ? this.#phase.early : [];
    this.#phase = { kind: 'secured', ciphers };
    for (const message of early) this.#onMessage(message, 0, message.length);
    this.#socket = maybeTakeSocket(this.#carrier, (packet) => this.#input.push(packet));
  }

  /** Returns false if the carrier is full. Throws if it is closed. */
  #write(text: Uint8Array): boolean {
    const phase = this.#phase;
    if (phase.kind !== 'secured' || this.#carrier.status !== 'open') {
      throw new Error('the connection is not writable');
    }
    const messages = Math.ceil(text.length / TEXT_BYTES_MAX);
    const output = Buffer.allocUnsafe(text.length + messages * (LENGTH_BYTES + TAG_BYTES));
    for (let read = 0, at = 0; read < text.length; read += TEXT_BYTES_MAX) {
      const part = messages === 1 ? text : text.subarray(read, read + TEXT_BYTES_MAX);
      const ciphertext = phase.ciphers.encrypt(part);
      writeUint16(output, at, ciphertext.length);
      output.set(ciphertext, at + LENGTH_BYTES);
      at += LENGTH_BYTES + ciphertext.length;
    }
    return this.#socket === undefined ? this.#carrier.send(output) : this.#socket.write(output);
  }

  #onMessage(bytes: Uint8Array, start: number, end: number): void {
    const phase = this.#phase;
    if (this.status !== 'open') return;
    if (phase.kind === 'secured') this.#decrypt(phase.ciphers, bytes, start + LENGTH_BYTES, end);
    else if (phase.messagesLeft-- > 0) phase.stream.onData(bytes.subarray(start, end));
    else {
      phase.early.push(bytes.subarray(start, end));
      phase.earlyBytes += end - start + BUFFER_OVERHEAD_BYTES;
      if (phase.earlyBytes > EARLY_BYTES_MAX) this.abort(new Error('too much data came too early'));
    }
  }

  #decrypt(ciphers: NoiseCiphers, bytes: Uint8Array, start: number, end: number): void {
    let text: Uint8Array;
    try {
      if (end - start < TAG_BYTES) throw new Error('a message is shorter than its tag');
      // The text may replace the ciphertext, which saves an allocation.
      text = ciphers.decrypt(bytes.subarray(start, end), bytes.subarray(start, end - TAG_BYTES));
    } catch (error) {
      this.abort(error as Error);
      return;
    }
    const isIdle = this.readStatus === 'readable' && this.readBufferLength === 0;
    if (isIdle && this.onBytes !== undefined) this.onBytes(text);
    else this.onData(text);
  }

  #onCarrierEnd(): void {
    if (this.#phase.kind === 'handshake') this.#phase.stream.onTransportClosed();
    this.onRemoteCloseWrite();
  }

  #onCarrierClose(error: Error | undefined): void {
    if (this.#phase.kind === 'handshake') this.#phase.stream.onTransportClosed(error);
    this.onTransportClosed(error);
  }
}

/** What the library gets as its connection: it receives the handshake's messages, and no others. */
class HandshakeStream extends AbstractMessageStream {
  readonly #carrier: MessageStream;

  constructor(carrier: MessageStream) {
    super({ log: carrier.log, direction: carrier.direction });
    this.#carrier = carrier;
  }

  /** The carrier buffers a message even when it is full, and the handshake has at most two. */
  sendData(data: Uint8ArrayList): SendResult {
    this.#carrier.send(data.subarray());
    return { sentBytes: data.byteLength, canSendMore: true };
  }

  close(options?: AbortOptions): Promise<void> {
    return this.#carrier.close(options);
  }

  sendReset(error: Error): void {
    this.#carrier.abort(error);
  }

  sendPause(): void {}

  sendResume(): void {}
}
