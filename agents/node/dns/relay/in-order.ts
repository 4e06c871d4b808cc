/**
 * Implements `policy sequential`: a server is asked only if the servers before it are down. A slow
 * reply does not prove that a server is down, and the next server may deny a name that the slow one
 * knows. So a health check decides when to move on.
 */

import { randomInt } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import packet from 'dns-packet';
import { overUdp } from '../../../../src/lib/dns-transport.ts';
import type { Upstream } from '../unbound-config.ts';

const CHECK_AFTER_MS = 300;
const CHECK_DEADLINE_MS = 1000;
/**
 * After a failed health check, a server counts as down for this long, or until it replies again.
 * Meanwhile it is still asked, but no query waits for it before asking the next server.
 */
const DOWN_MS = 10_000;

/** The servers of one route. It has no timer while there is no query. */
export class ServersInOrder {
  readonly #first: Upstream;
  readonly #rest: ServersInOrder | undefined;
  #downUntilMs = 0;
  #check: Promise<boolean> | undefined;

  /** Takes at least one server. */
  constructor([first, ...rest]: readonly Upstream[]) {
    this.#first = first as Upstream;
    this.#rest = rest.length > 0 ? new ServersInOrder(rest) : undefined;
  }

  /** The reply of the first server that is up. Rejects if `exchange` does so for all. */
  async ask(exchange: (server: Upstream) => Promise<Buffer>): Promise<Buffer> {
    // A server that is down is asked too, so that its return is noticed at once.
    const reply = exchange(this.#first);
    if (this.#rest === undefined) return reply;
    const arrives = this.#arrives(reply);
    if (performance.now() >= this.#downUntilMs && (await arrives)) return reply;
    return Promise.any([reply, this.#rest.ask(exchange)]);
  }

  /** False as soon as the exchange or the health check has failed. */
  async #arrives(reply: Promise<Buffer>): Promise<boolean> {
    const outcome = this.#noteReply(reply);
    const early = await Promise.race([outcome, delay(CHECK_AFTER_MS)]);
    if (early !== undefined) return early;
    this.#check ??= this.#isUp().finally(() => {
      this.#check = undefined;
    });
    if (await Promise.race([outcome, this.#check])) return outcome;
    this.#downUntilMs = performance.now() + DOWN_MS;
    return false;
  }

  /**
   * The health check. Any reply counts. The query does not ask for recursion, so the server can
   * answer without an uplink.
   */
  #isUp(): Promise<boolean> {
    const query = packet.encode({ id: randomInt(2 ** 16), questions: [{ name: '.', type: 'NS' }] });
    return this.#noteReply(overUdp(query, this.#first, AbortSignal.timeout(CHECK_DEADLINE_MS)));
  }

  async #noteReply(reply: Promise<Buffer>): Promise<boolean> {
    const hasReplied = await reply.then(Boolean, () => false);
    if (hasReplied) this.#downUntilMs = 0;
    return hasReplied;
  }
}
