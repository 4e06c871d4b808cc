/**
 * Decides how many bytes a connection may have in flight: enough to fill the link, but few enough
 * that they wait only about 100 ms in queues, wherever those are (the socket's send buffer, a
 * modem, a proxy). The congestion signal is delay, as in LEDBAT (RFC 6817). A ping is sent after
 * every half window of data, or every eighth while data is queued. The ping's answer acknowledges
 * the bytes before it, and shows how long they waited. Pure: time is an input.
 */

/** A ping that has not been answered. */
type Ping = {
  readonly id: number;
  readonly sentMs: number;
  /** Bytes sent since the ping before it, in total and by stream. */
  readonly bytes: number;
  readonly byStream: ReadonlyMap<number, number>;
  /** Bytes in flight when it was sent: the link delivers them within its round trip. */
  readonly aheadBytes: number;
  readonly purpose: Purpose;
};

/**
 * Why a ping was sent. `base`: the link was empty, so the ping's round trip becomes the new base
 * round trip. `size`: data is queued, and the answer may widen the window. `room`: the window has
 * held no data back, so the answer does not widen it.
 */
type Purpose = 'base' | 'size' | 'room';

/** The time that a full window may add to a round trip. */
const QUEUE_DELAY_MS = 100;
const WINDOW_BYTES_MIN = 8 * 1024;
const WINDOW_BYTES_INITIAL = 16 * 1024;
const WINDOW_BYTES_MAX = 16 * 1024 * 1024;
const PINGS_PER_WINDOW = 8;
const SLICE_BYTES_MIN = 4 * 1024;
/** The window and the base round trip are outdated after this long: a mobile link changes. */
const MEASUREMENT_AGE_MS_MAX = 10_000;

export class SendWindow {
  #windowBytes = WINDOW_BYTES_INITIAL;
  #inFlightBytes = 0;
  /** Bytes that no ping follows yet, in total and by stream. */
  #uncoveredBytes = 0;
  #uncoveredByStream = new Map<number, number>();
  readonly #pings: Ping[] = [];
  #nextPingId = 0;
  #windowSetMs: number;
  /** The round trip without a queue of ours. */
  #baseRttMs = Number.POSITIVE_INFINITY;
  #baseSetMs: number;
  /** The widest window since the base round trip was last measured. */
  #peakBytes = WINDOW_BYTES_INITIAL;
  /** While `draining`, the window is closed, so that the base can be measured on an empty link. */
  #phase: 'open' | 'draining' = 'open';

  constructor(nowMs: number) {
    this.#windowSetMs = nowMs;
    this.#baseSetMs = nowMs;
  }

  get hasRoom(): boolean {
    return this.#phase === 'open' && this.#inFlightBytes < this.#windowBytes;
  }

  /** True if the window has room for all of these bytes. */
  fits(bytes: number): boolean {
    return this.#phase === 'open' && this.#inFlightBytes + bytes <= this.#windowBytes;
  }

  /** The most bytes to send in one frame while data waits: the next ping is due after them. */
  get sliceBytes(): number {
    return Math.max(SLICE_BYTES_MIN, Math.ceil(this.#windowBytes / PINGS_PER_WINDOW));
  }

  /** Unacknowledged bytes of one stream. */
  inFlightOf(stream: number): number {
    let bytes = this.#uncoveredByStream.get(stream) ?? 0;
    for (const ping of this.#pings) bytes += ping.byStream.get(stream) ?? 0;
    return bytes;
  }

  /**
   * Returns to the initial window after a quiet period, and counts the few bytes sent during that
   * period as delivered, so that an idle connection needs no pings. Call before sending.
   */
  maybeRestart(nowMs: number): void {
    if (this.#pings.length > 0 || nowMs - this.#windowSetMs < MEASUREMENT_AGE_MS_MAX) return;
    this.#windowBytes = Math.min(this.#windowBytes, WINDOW_BYTES_INITIAL);
    this.#windowSetMs = nowMs;
    this.#inFlightBytes = 0;
    this.#uncoveredBytes = 0;
    this.#uncoveredByStream.clear();
  }

  /** Counts sent bytes. Returns the id of a ping that has to follow them, if one is due. */
  sent(stream: number, bytes: number, nowMs: number, isWaiting: boolean): number | undefined {
    this.#inFlightBytes += bytes;
    this.#uncoveredBytes += bytes;
    this.#uncoveredByStream.set(stream, (this.#uncoveredByStream.get(stream) ?? 0) + bytes);
    const dueBytes = isWaiting ? this.sliceBytes : this.#windowBytes / 2;
    if (this.#phase === 'draining' || this.#uncoveredBytes < dueBytes) return undefined;
    return this.#ping(nowMs, isWaiting ? 'size' : 'room');
  }

  /** Takes the answer to a ping. Returns its round trip, or undefined if it is not the oldest. */
  answered(id: number, nowMs: number): number | undefined {
    const ping = this.#pings[0];
    if (ping?.id !== id) return undefined;
    this.#pings.shift();
    this.#inFlightBytes -= ping.bytes;
    const rttMs = Math.max(1, nowMs - ping.sentMs);
    if (ping.purpose === 'base') this.#baseRttMs = rttMs;
    else {
      this.#baseRttMs = Math.min(this.#baseRttMs, rttMs);
      this.#resize(ping, rttMs);
    }
    this.#windowSetMs = nowMs;
    return rttMs;
  }

  /**
   * Measures the base round trip again if the window has halved. The cause may be a longer route,
   * or a queue built by someone else's download. With the old base, that delay would be taken for
   * our own queue and keep the window small for good. Call after an answer while data is queued.
   * Returns the id of a ping to send before any data.
   */
  maybeMeasureBase(nowMs: number): number | undefined {
    const hasHalved = this.#windowBytes <= Math.max(WINDOW_BYTES_MIN, this.#peakBytes / 2);
    const isDue = hasHalved && nowMs - this.#baseSetMs >= MEASUREMENT_AGE_MS_MAX;
    if (this.#phase === 'open' && !isDue) return undefined;
    this.#phase = this.#pings.length > 0 ? 'draining' : 'open';
    if (this.#phase === 'draining') return undefined;
    this.#baseSetMs = nowMs;
    this.#peakBytes = this.#windowBytes;
    return this.#ping(nowMs, 'base');
  }

  /**
   * Returns the id of a ping to send if the window is full and no ping is outstanding, since no
   * answer would then arrive to reopen it. This happens when the window shrinks below the bytes
   * sent since the last ping. Call when data is queued.
   */
  maybeUnblock(nowMs: number): number | undefined {
    return this.hasRoom || this.#pings.length > 0 ? undefined : this.#ping(nowMs, 'size');
  }

  #ping(nowMs: number, purpose: Purpose): number {
    const id = this.#nextPingId;
    this.#nextPingId = (id + 1) >>> 0;
    this.#pings.push({
      id,
      sentMs: nowMs,
      bytes: this.#uncoveredBytes,
      byStream: this.#uncoveredByStream,
      aheadBytes: this.#inFlightBytes,
      purpose,
    });
    this.#uncoveredBytes = 0;
    this.#uncoveredByStream = new Map();
    return id;
  }

  /**
   * Moves the window towards what the link delivers in a base round trip and the allowed delay. A
   * step is at most the acknowledged bytes, so the window at most doubles in a round trip, and one
   * late answer does not close it.
   */
  #resize({ aheadBytes, bytes, purpose }: Ping, rttMs: number): void {
    const queuedMs = rttMs - this.#baseRttMs;
    let wanted = (aheadBytes / rttMs) * (this.#baseRttMs + QUEUE_DELAY_MS);
    // While there is almost no queue, aim for twice the bytes in flight. With a long round trip,
    // the formula above would take many round trips to fill the link.
    if (queuedMs < QUEUE_DELAY_MS / 4) wanted = Math.max(wanted, 2 * aheadBytes);
    // Do not shrink the window while the delay is below the target. A low result then only means
    // that the sender had little to send.
    if (queuedMs < QUEUE_DELAY_MS) wanted = Math.max(wanted, this.#windowBytes);
    const growth = purpose === 'size' ? bytes : 0;
    const next = clamp(wanted, this.#windowBytes - bytes, this.#windowBytes + growth);
    this.#windowBytes = clamp(next, WINDOW_BYTES_MIN, WINDOW_BYTES_MAX);
    this.#peakBytes = Math.max(this.#peakBytes, this.#windowBytes);
  }
}

function clamp(value: number, min: number, max: number): number {
  return Math.min(max, Math.max(min, value));
}
