/** Keeps a silent WebSocket from being closed by a proxy's limit on idle connections. */

import type { WebSocket } from 'ws';
import type { Clock, Timer } from '../clock.ts';

/**
 * The shortest usual idle limit of proxies and load balancers is 30 s. A site probes its hub after
 * 25 s anyway, so this interval adds no ping to that connection.
 */
const USUAL_INTERVAL_MS = 26_000;
/** A connection that ends after a shorter silence is not taken for the victim of an idle limit. */
const IDLE_LIMIT_MS_MIN = 2000;
/**
 * How much the silences before two cuts may differ. Squid counts whole seconds, and closes a
 * connection between 1 s before its limit and 2 s after its limit.
 */
const IDLE_LIMIT_SPREAD_MS = 3000;
/**
 * How many pings fit into the silence before a cut. Two are too few: with a limit of 3 s, Squid can
 * cut one connection after 5 s and the next one after 2 s, before a ping at 2.5 s is sent.
 */
const PINGS_PER_SILENCE = 3;

/**
 * Decides how long successive connections to one server may stay silent. A connection looks cut by
 * an idle limit if the other side ended it during the longest silence of its life. A restart of the
 * server can look the same, so the interval shrinks only after two such ends in a row, whose
 * silences are about equally long. Pure.
 */
export class PingInterval {
  #intervalMs = USUAL_INTERVAL_MS;
  /** The final silence of the previous connection, if that connection looked cut. */
  #suspectedMs: number | undefined;

  get ms(): number {
    return this.#intervalMs;
  }

  /** `survivedMs` is the longest silence after which the connection still delivered something. */
  noteEnd({ silentMs, survivedMs }: { silentMs: number; survivedMs: number }): void {
    const looksCut = silentMs >= IDLE_LIMIT_MS_MIN && silentMs > survivedMs;
    const formerMs = this.#suspectedMs ?? -Infinity;
    if (looksCut && Math.abs(silentMs - formerMs) <= IDLE_LIMIT_SPREAD_MS) {
      const limitMs = Math.max(silentMs, formerMs);
      this.#intervalMs = Math.min(this.#intervalMs, limitMs / PINGS_PER_SILENCE);
    }
    this.#suspectedMs = looksCut ? silentMs : undefined;
  }
}

/**
 * Pings whenever nothing has arrived for `interval.ms`, and reports the connection's end to
 * `interval`. Returns the function to call before this side ends the connection.
 */
export function keepAlive(webSocket: WebSocket, interval: PingInterval, clock: Clock): () => void {
  let heardMs = clock.monotonicMs();
  let survivedMs = 0;
  let timer: Timer;
  const onHeard = (): void => {
    const nowMs = clock.monotonicMs();
    survivedMs = Math.max(survivedMs, nowMs - heardMs);
    heardMs = nowMs;
  };
  // Traffic only updates `heardMs`, which is cheaper than setting the timer for each message.
  const onTimer = (): void => {
    const leftMs = Math.floor(heardMs + interval.ms - clock.monotonicMs());
    if (leftMs <= 0) webSocket.ping();
    timer = clock.after(leftMs <= 0 ? interval.ms : leftMs, onTimer);
  };
  const onClose = (): void => {
    timer.cancel();
    interval.noteEnd({ silentMs: clock.monotonicMs() - heardMs, survivedMs });
  };
  timer = clock.after(interval.ms, onTimer);
  webSocket.on('message', onHeard).on('pong', onHeard).on('close', onClose);
  return () => {
    timer.cancel();
    webSocket.off('close', onClose);
  };
}
