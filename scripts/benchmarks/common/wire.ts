/**
 * A minimal implementation of HTTP/2, gRPC and etcd's KV messages, just enough for the calls that
 * the benchmarks make. It uses no library, so that the measuring client costs little and both
 * products get exactly the same bytes. Anything unknown is ignored.
 */

/** RFC 9113, section 6. */
export const FRAME = {
  data: 0,
  headers: 1,
  reset: 3,
  settings: 4,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
} as const;
export const FLAG = { ack: 1, endStream: 1, endHeaders: 4 } as const;
const FRAME_HEADER_BYTES = 9;
/** HTTP/2's default maximum frame size. A message must fit into one frame. */
export const FRAME_BYTES_MAX = 16_384;
const WINDOW_MAX = 2 ** 31 - 1;
const WINDOW_INITIAL = 65_535;

export const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1');

export type Frame = {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
  readonly payload: Buffer;
};

/** A frame as bytes. */
export function encodeFrame(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + payload.length);
  frame.writeUIntBE(payload.length, 0, 3);
  frame[3] = type;
  frame[4] = flags;
  frame.writeUInt32BE(stream, 5);
  payload.copy(frame, FRAME_HEADER_BYTES);
  return frame;
}

/**
 * Returns the frames that open a connection. They set the largest flow control windows for the
 * connection and each stream, so that flow control can be ignored.
 * @param options.headerTableBytes the size of the peer's HPACK table; default 4096, as in the RFC.
 */
export function openingFrames({ headerTableBytes = 4096 } = {}): Buffer {
  const settings = Buffer.alloc(12);
  settings.writeUInt16BE(1, 0); // SETTINGS_HEADER_TABLE_SIZE
  settings.writeUInt32BE(headerTableBytes, 2);
  settings.writeUInt16BE(4, 6); // SETTINGS_INITIAL_WINDOW_SIZE
  settings.writeUInt32BE(WINDOW_MAX, 8);
  const window = Buffer.alloc(4);
  window.writeUInt32BE(WINDOW_MAX - WINDOW_INITIAL, 0);
  return Buffer.concat([
    encodeFrame(FRAME.settings, 0, 0, settings),
    encodeFrame(FRAME.windowUpdate, 0, 0, window),
  ]);
}

/** The immediate reply that a frame requires, or undefined. */
export function replyTo({ type, flags, payload }: Frame): Buffer | undefined {
  if ((flags & FLAG.ack) !== 0) return undefined;
  if (type === FRAME.settings) return encodeFrame(FRAME.settings, FLAG.ack, 0, Buffer.alloc(0));
  if (type === FRAME.ping) return encodeFrame(FRAME.ping, FLAG.ack, 0, payload);
  return undefined;
}

export type FrameReaderOptions = {
  /** Bytes to skip before the first frame. A server skips the client's preface. Default 0. */
  readonly skip?: number;
  /**
   * Passes on the payload of a DATA frame in pieces, as it arrives. Only the last piece has the
   * frame's flags. Default false.
   */
  readonly pieces?: boolean;
};

/** Cuts received bytes into frames. */
export class FrameReader {
  readonly #pieces: boolean;
  #rest: Buffer = Buffer.alloc(0);
  #skip: number;
  /**
   * The DATA frame that is being received in pieces, and how many of its bytes are still to come.
   */
  #open: { readonly flags: number; readonly stream: number; left: number } | undefined;

  constructor({ skip = 0, pieces = false }: FrameReaderOptions = {}) {
    this.#skip = skip;
    this.#pieces = pieces;
  }

  push(chunk: Buffer, onFrame: (frame: Frame) => void): void {
    let bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    if (this.#skip > 0) {
      const skipped = Math.min(this.#skip, bytes.length);
      this.#skip -= skipped;
      bytes = bytes.subarray(skipped);
    }
    let at = this.#piece(bytes, 0, onFrame);
    while (this.#open === undefined && bytes.length - at >= FRAME_HEADER_BYTES) {
      const length = bytes.readUIntBE(at, 3);
      const type = bytes[at + 3] ?? 0;
      const flags = bytes[at + 4] ?? 0;
      const stream = bytes.readUInt32BE(at + 5) & WINDOW_MAX;
      const begin = at + FRAME_HEADER_BYTES;
      if (this.#pieces && type === FRAME.data) {
        this.#open = { flags, stream, left: length };
        at = this.#piece(bytes, begin, onFrame);
        continue;
      }
      const end = begin + length;
      if (end > bytes.length) break;
      onFrame({ type, flags, stream, payload: bytes.subarray(begin, end) });
      at = end;
    }
    this.#rest = bytes.subarray(at);
  }

  /** Passes on the available bytes of the open frame, and returns the offset after them. */
  #piece(bytes: Buffer, at: number, onFrame: (frame: Frame) => void): number {
    const open = this.#open;
    if (open === undefined) return at;
    const payload = bytes.subarray(at, at + open.left);
    open.left -= payload.length;
    const { stream } = open;
    if (open.left === 0) this.#open = undefined;
    onFrame({ type: FRAME.data, flags: open.left === 0 ? open.flags : 0, stream, payload });
    return at + payload.length;
  }
}

/** The calls, by their paths. */
export const CALLS = {
  put: '/etcdserverpb.KV/Put',
  get: '/etcdserverpb.KV/Range',
  status: '/etcdserverpb.Maintenance/Status',
} as const;
export type Call = keyof typeof CALLS;

/**
 * Encodes the headers without HPACK's dynamic table (RFC 7541, section 6.2.2), so every request of
 * a call has the same bytes.
 */
export function requestHeaders(call: Call): Buffer {
  return Buffer.concat([
    Buffer.from([0x83, 0x86]), // :method POST, :scheme http
    literal(4, CALLS[call]), // :path
    literal(1, 'bench'), // :authority
    literal(31, 'application/grpc'), // content-type
    literal('te', 'trailers'),
  ]);
}

export type RequestHead = {
  readonly method: string;
  /**
   * At most 126 characters, like every header value here, since lengths are encoded in one byte.
   */
  readonly path: string;
  readonly contentType?: string;
  readonly accept?: string;
  readonly body?: string;
};

/** The head of a request over TLS. */
export function requestHead(authority: string, request: RequestHead): Buffer {
  const { method, path, contentType = 'application/json', accept, body } = request;
  const parts = [
    literal(2, method),
    Buffer.from([0x87]), // :scheme https
    literal(4, path),
    literal(1, authority),
  ];
  if (accept !== undefined) parts.push(literal(19, accept));
  if (body !== undefined) {
    parts.push(literal(31, contentType), literal(28, String(Buffer.byteLength(body))));
  }
  return Buffer.concat(parts);
}

/** The statuses in HPACK's static table (RFC 7541, appendix A), from index 8 on. */
const INDEXED_STATUS = [200, 204, 206, 304, 400, 404, 500];

/**
 * Decodes a response's status, which is its first header (RFC 9113, 8.3). The server must not use
 * HPACK's dynamic table.
 */
export function statusOf(headers: Buffer): number {
  let at = 0;
  // Skip any dynamic table size updates.
  while (((headers[at] ?? 0) & 0xe0) === 0x20) at++;
  const first = headers[at] ?? 0;
  if (first >= 0x80) return INDEXED_STATUS[first - 0x88] ?? 0;
  const length = headers[at + 1] ?? 0;
  const value = headers.subarray(at + 2, at + 2 + (length & 0x7f));
  return Number(length < 0x80 ? value.toString('latin1') : huffmanDigits(value, 3));
}

/** Decodes digits in HPACK's Huffman code (appendix B): 0 to 2 have five bits, the others six. */
function huffmanDigits(bytes: Buffer, count: number): string {
  let bits = '';
  for (const byte of bytes) bits += byte.toString(2).padStart(8, '0');
  let digits = '';
  for (let at = 0; digits.length < count; ) {
    const short = Number.parseInt(bits.slice(at, at + 5), 2);
    if (short <= 2) digits += short;
    else digits += Number.parseInt(bits.slice(at, at + 6), 2) - 22;
    at += short <= 2 ? 5 : 6;
  }
  return digits;
}

/** Headers and trailers of an answer. */
export const ANSWER_HEADERS = Buffer.concat([
  Buffer.from([0x88]), // :status 200
  literal(31, 'application/grpc'),
]);
export const answerTrailers = (code: number): Buffer => literal('grpc-status', String(code));

function literal(name: number | string, value: string): Buffer {
  const text = Buffer.from(value, 'latin1');
  const head =
    typeof name === 'string'
      ? [0, name.length, ...Buffer.from(name, 'latin1')]
      : name < 15
        ? [name]
        : [15, name - 15];
  return Buffer.concat([Buffer.from([...head, text.length]), text]);
}

/** A message with gRPC's prefix: not compressed, and its length. */
export function grpcMessage(parts: readonly Buffer[]): Buffer {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(length, 1);
  return Buffer.concat([prefix, ...parts], 5 + length);
}

/** A field of bytes (protobuf wire type 2). */
export function bytesField(field: number, value: Buffer): Buffer {
  const head = Buffer.from([(field << 3) | 2, ...varint(value.length)]);
  return Buffer.concat([head, value], head.length + value.length);
}

/** A field that is a number (wire type 0). */
export function numberField(field: number, value: number): Buffer {
  return Buffer.from([field << 3, ...varint(value)]);
}

/**
 * Returns a protobuf message's fields by number. If a field repeats, the last value wins. Numbers
 * above 2^53 lose their low bits, but equal numbers stay equal.
 */
export function readFields(message: Buffer): Map<number, Buffer | number> {
  const fields = new Map<number, Buffer | number>();
  let at = 0;
  const number = (): number => {
    let value = 0;
    for (let factor = 1; at < message.length; factor *= 128) {
      const byte = message[at++] ?? 0;
      value += (byte & 127) * factor;
      if (byte < 128) break;
    }
    return value;
  };
  while (at < message.length) {
    const tag = number();
    if ((tag & 7) === 0) {
      fields.set(tag >>> 3, number());
    } else if ((tag & 7) === 2) {
      const length = number();
      fields.set(tag >>> 3, message.subarray(at, at + length));
      at += length;
    } else throw new TypeError(`a field of wire type ${tag & 7} is not expected`);
  }
  return fields;
}

function varint(value: number): number[] {
  const bytes: number[] = [];
  for (; value >= 128; value = Math.floor(value / 128)) bytes.push((value % 128) | 128);
  bytes.push(value);
  return bytes;
}
