/**
 * Takes whole messages of noise straight between the socket and the muxer. libp2p passes each
 * through two streams, TCP's and noise's, and each of them buffers it, copies its list of pieces and
 * dispatches an event: for a heartbeat that costs more than the cipher and the system call.
 *
 * The shortcut is taken only while both streams are open and hold no bytes, so it overtakes
 * nothing. Partial messages, backpressure and closing remain libp2p's.
 */

import type { Socket } from 'node:net';
import type { MessageStream, Stream } from '@libp2p/interface';
import type { Uint8ArrayList } from 'uint8arraylist';

type Bytes = Uint8Array | Uint8ArrayList<ArrayBufferLike>;

/** The private members of libp2p's streams that are used here. */
type AnyStream = MessageStream & Pick<Stream, 'readStatus' | 'writeStatus'>;
/** Below a relayed connection is a stream, which has no socket and takes no shortcut. */
type TcpStream = AnyStream & { readonly socket?: Socket; onData(bytes: Uint8Array): void };
type NoiseStream = AnyStream & {
  readonly stream: TcpStream;
  /** Holds the start of an incomplete message. */
  readonly decoder: { readonly buffer: Bytes };
  readonly handshake: {
    encrypt(text: Uint8Array): Bytes;
    decrypt(ciphertext: Uint8Array, target: Uint8Array): Bytes;
  };
};

const LENGTH_BYTES = 2;
const TAG_BYTES = 16;
/** Far below a socket's high-water mark: such a write to an empty socket needs no drain. */
const SHORT_BYTES_MAX = 8 * 1024;

/**
 * Encrypts `text` and writes it to the socket of `connection`, which is noise's. Returns false,
 * with nothing done, if it has to go through `connection.send`.
 */
export function maybeSendDirectly(connection: MessageStream, text: Uint8Array): boolean {
  const noise = connection as NoiseStream;
  const { socket } = noise.stream;
  if (socket === undefined) return false;
  if (text.byteLength > SHORT_BYTES_MAX || socket.writableLength > 0) return false;
  if (!hasSentAll(noise) || !hasSentAll(noise.stream)) return false;
  try {
    const ciphertext = noise.handshake.encrypt(text);
    const message = Buffer.allocUnsafe(LENGTH_BYTES + ciphertext.byteLength);
    message.writeUInt16BE(ciphertext.byteLength);
    message.set(
      ciphertext instanceof Uint8Array ? ciphertext : ciphertext.subarray(),
      LENGTH_BYTES,
    );
    socket.write(message);
  } catch (error) {
    noise.abort(error as Error);
  }
  return true;
}

/**
 * Passes the whole messages at the start of each packet to `receive`, decrypted, instead of to the
 * listeners of `connection`. A message that is not authentic aborts it, as does an error of `receive`.
 */
export function receiveDirectly(connection: MessageStream, receive: (text: Bytes) => void): void {
  const noise = connection as NoiseStream;
  const tcp = noise.stream;
  if (tcp.socket === undefined) return;
  const onData = tcp.onData.bind(tcp);
  const mayPass = () =>
    noise.decoder.buffer.byteLength === 0 && hasDeliveredAll(tcp) && hasDeliveredAll(noise);
  tcp.onData = (packet) => {
    let at = 0;
    try {
      while (at + LENGTH_BYTES <= packet.byteLength && mayPass()) {
        const start = at + LENGTH_BYTES;
        const end = start + (packet[at] as number) * 256 + (packet[at + 1] as number);
        if (end > packet.byteLength || end - start < TAG_BYTES) break;
        at = end;
        // Decrypted in place, as noise does.
        const target = packet.subarray(start, end - TAG_BYTES);
        receive(noise.handshake.decrypt(packet.subarray(start, end), target));
      }
    } catch (error) {
      noise.abort(error as Error);
      return;
    }
    if (at < packet.byteLength) onData(packet.subarray(at));
  };
}

function hasSentAll(stream: AnyStream): boolean {
  const { writeStatus, writableNeedsDrain, writeBufferLength } = stream;
  return writeStatus === 'writable' && !writableNeedsDrain && writeBufferLength === 0;
}

function hasDeliveredAll({ readStatus, readBufferLength }: AnyStream): boolean {
  return readStatus === 'readable' && readBufferLength === 0;
}
