/**
 * One yamux stream: its windows in both directions, and the flags that open and end it. libp2p's
 * base class supplies the states, buffers and events that protocol negotiation, gossipsub and the
 * circuit relay use. That class makes several lists and an event of each write and each read, so
 * bytes go around it whenever its buffers are empty.
 */

import type { Logger, MessageStreamDirection } from '@libp2p/interface';
import { AbstractStream, type SendResult } from '@libp2p/utils';
import type { Uint8ArrayList } from 'uint8arraylist';
import type { FrameMerger } from './frame-merger.ts';
import {
  dataFrame,
  FLAG,
  FRAME_TYPE,
  WINDOW_BYTES_INITIAL,
  windowUpdate,
  type YamuxFrame,
} from './yamux-frames.ts';

/** What the streams of one connection share. */
export type StreamConnection = {
  readonly merger: Pick<FrameMerger, 'addAtTurnEnd' | 'flush'>;
  /** The widest that a receive window may grow. */
  readonly windowBytesMax: number;
  send(frame: YamuxFrame): void;
  /** True if streams must wait for the connection's drain event. */
  isFull(): boolean;
  /** True if `sinceMs` is at most a few round trips ago; false while no round trip is known. */
  isRecent(sinceMs: number): boolean;
  nowMs(): number;
};

type MuxedStreamOptions = {
  readonly number: number;
  readonly direction: MessageStreamDirection;
  readonly log: Logger;
};

/**
 * Received bytes are granted again in steps of this size, so that a packet is not answered by a
 * packet. It is a quarter of the initial window, so the sender always has the other three quarters.
 */
const GRANT_BYTES = WINDOW_BYTES_INITIAL / 4;
/**
 * A payload of this size is granted at once. Its sender may be waiting for the window, and the
 * withheld quarter would then be a quarter of its throughput.
 */
const BULK_BYTES = 16 * 1024;
/** libp2p resets a stream when more bytes than this wait for a listener. */
const READ_BUFFER_BYTES_MAX = 4 * 1024 * 1024;

export class MuxedStream extends AbstractStream {
  /** Gets received bytes in place of a `message` event, unless they had to wait in the buffer. */
  onBytes: ((bytes: Uint8Array) => void) | undefined;
  readonly merger: StreamConnection['merger'];
  readonly #connection: StreamConnection;
  readonly #number: number;
  /** SYN or ACK until our first frame has carried it, then 0. */
  #openingFlag: number;
  /** Bytes that we may still send, and that the peer may. */
  #sendCredit = WINDOW_BYTES_INITIAL;
  #receiveCredit = WINDOW_BYTES_INITIAL;
  #receiveWindowBytes = WINDOW_BYTES_INITIAL;
  #grantedMs: number;

  constructor(connection: StreamConnection, { number, direction, log }: MuxedStreamOptions) {
    super({ id: String(number), direction, log, maxReadBufferLength: READ_BUFFER_BYTES_MAX });
    this.merger = connection.merger;
    this.#connection = connection;
    this.#number = number;
    this.#openingFlag = direction === 'outbound' ? FLAG.syn : FLAG.ack;
    this.#grantedMs = connection.nowMs();
    if (direction === 'outbound') this.#sendUpdate(0, 0);
  }

  override send(data: Uint8Array | Uint8ArrayList): boolean {
    const isIdle =
      this.writeStatus === 'writable' && !this.writableNeedsDrain && this.writeBufferLength === 0;
    if (!isIdle || !(data instanceof Uint8Array) || data.length > this.#sendCredit) {
      return super.send(data);
    }
    this.#sendPayload(data);
    this.writableNeedsDrain = this.#connection.isFull();
    return !this.writableNeedsDrain;
  }

  /** Takes a frame of this stream. Throws if the peer has sent more than its window. */
  onFrame(frame: YamuxFrame): void {
    if (frame.type === FRAME_TYPE.data) this.#onPayload(frame.payload);
    else {
      this.#sendCredit += frame.length;
      if (this.writableNeedsDrain && !this.#connection.isFull()) this.onMuxerDrain();
    }
    if (frame.flags & FLAG.fin) this.onRemoteCloseWrite();
    if (frame.flags & FLAG.rst) this.onRemoteReset();
  }

  sendData(data: Uint8ArrayList): SendResult {
    const sentBytes = Math.min(data.byteLength, this.#sendCredit);
    if (sentBytes > 0) this.#sendPayload(data.subarray(0, sentBytes));
    return { sentBytes, canSendMore: sentBytes === data.byteLength && !this.#connection.isFull() };
  }

  sendReset(): void {
    this.#connection.send(windowUpdate(this.#number, FLAG.rst, 0));
  }

  /** Never on a data frame: libp2p's yamux would end the stream before it reads the payload. */
  async sendCloseWrite(): Promise<void> {
    this.#sendUpdate(FLAG.fin, 0);
  }

  /** Yamux has no such message. */
  async sendCloseRead(): Promise<void> {}

  /** A paused stream grants nothing, which stops the sender. */
  sendPause(): void {}

  sendResume(): void {
    this.#maybeGrant(GRANT_BYTES);
  }

  #sendPayload(payload: Uint8Array): void {
    this.#sendCredit -= payload.length;
    this.#connection.send(dataFrame(this.#number, this.#openingFlag, payload));
    this.#openingFlag = 0;
  }

  #sendUpdate(flags: number, bytes: number): void {
    this.#connection.send(windowUpdate(this.#number, flags | this.#openingFlag, bytes));
    this.#openingFlag = 0;
  }

  #onPayload(payload: Uint8Array): void {
    this.#receiveCredit -= payload.length;
    if (this.#receiveCredit < 0) throw new Error(`stream ${this.id} has exceeded its window`);
    const isIdle = this.readStatus === 'readable' && this.readBufferLength === 0;
    if (isIdle && this.onBytes !== undefined) this.onBytes(payload);
    else this.onData(payload);
    this.#maybeGrant(payload.length >= BULK_BYTES ? BULK_BYTES : GRANT_BYTES);
  }

  #maybeGrant(bytesMin: number): void {
    if (this.#receiveWindowBytes - this.#receiveCredit < bytesMin) return;
    if (this.readStatus === 'paused' || this.remoteWriteStatus === 'closed') return;
    const connection = this.#connection;
    // A sender that uses a grant within a few round trips may be limited by the window.
    if (connection.isRecent(this.#grantedMs)) {
      this.#receiveWindowBytes = Math.min(2 * this.#receiveWindowBytes, connection.windowBytesMax);
    }
    this.#grantedMs = connection.nowMs();
    this.#sendUpdate(0, this.#receiveWindowBytes - this.#receiveCredit);
    this.#receiveCredit = this.#receiveWindowBytes;
  }
}
