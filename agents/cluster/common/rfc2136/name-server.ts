/** A zone's primary server: signed transfers (RFC 5936) and updates (RFC 2136), over TCP. */

import { randomInt } from 'node:crypto';
import { Socket } from 'node:net';
import { withDeadline } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf, SkeinError } from '../../../../src/lib/errors.ts';
import { TimeBudget } from '../../../../src/lib/event-loop/time-budget.ts';
import { decodeResponse, encodeRequest, type Request, type Response } from './message.ts';
import { sized, TsigExchange, type TsigKey } from './tsig.ts';
import { Zone } from './zone.ts';

export type ServerSettings = {
  readonly host: string;
  readonly port: number;
  readonly key: TsigKey;
};

export type Update = Required<Pick<Request, 'prerequisites' | 'updates'>>;

export type UpdateOutcome =
  | { readonly kind: 'applied' }
  /** A prerequisite failed: the zone has changed since its transfer. */
  | { readonly kind: 'stale' }
  | { readonly kind: 'refused'; readonly rcode: string };

export type NameServerDeps = {
  readonly clock: Clock;
  /** Returns an unconnected socket. Default: one of the node's network. */
  readonly createSocket?: (() => Socket) | undefined;
};

const CONNECT_MS_MAX = 5_000;
const EXCHANGE_MS_MAX = 30_000;
/** A zone is kept in memory, so its size is limited. */
const ZONE_RECORDS_MAX = 200_000;
const RESPONSE_BYTES_MAX = 64 * 1024 * 1024;
const STALE_RCODES = ['NXDOMAIN', 'YXDOMAIN', 'YXRRSET', 'NXRRSET'];

/**
 * The methods reject with peer-unreachable, deadline-exceeded or config-invalid, and the error
 * message says how to fix the problem.
 */
export class NameServer {
  readonly #deps: NameServerDeps;
  readonly #settings: ServerSettings;

  constructor(deps: NameServerDeps, settings: ServerSettings) {
    this.#deps = deps;
    this.#settings = settings;
  }

  /** Reads the whole zone; never a part of it. */
  async transfer(apex: string, signal: AbortSignal): Promise<Zone> {
    const zone = new Zone(apex);
    let count = 0;
    const request = { opcode: 'QUERY', question: { name: apex, type: 'AXFR' } } as const;
    await this.#exchange(request, signal, ({ rcode, answers }) => {
      if (rcode !== 'NOERROR') {
        const remedy = 'check zones, and allow the key to transfer the zone';
        throw new SkeinError('config-invalid', `the transfer failed with ${rcode}: ${remedy}`);
      }
      for (const record of answers) zone.add(record);
      count += answers.length;
      if (count > ZONE_RECORDS_MAX) throw tooLarge(`${ZONE_RECORDS_MAX} records`);
      // The SOA record comes first, and again last.
      return count > 1 && answers.at(-1)?.type === 'SOA';
    });
    return zone;
  }

  /** Sends one update, which the server applies as a whole or not at all. */
  async update(apex: string, update: Update, signal: AbortSignal): Promise<UpdateOutcome> {
    const { prerequisites, updates } = update;
    const question = { name: apex, type: 'SOA' };
    const request = { opcode: 'UPDATE', question, prerequisites, updates } as const;
    const { rcode } = await this.#exchange(request, signal, () => true);
    if (rcode === 'NOERROR') return { kind: 'applied' };
    return STALE_RCODES.includes(rcode) ? { kind: 'stale' } : { kind: 'refused', rcode };
  }

  /** Passes responses to `take` until it returns true, and resolves with the last. */
  #exchange(request: Request, outer: AbortSignal, take: (response: Response) => boolean) {
    const { clock } = this.#deps;
    const exchange = async (signal: AbortSignal): Promise<Response> => {
      const id = randomInt(0x10000);
      const tsig = new TsigExchange(this.#settings.key, encodeRequest(id, request), clock.nowMs());
      const timeBudget = new TimeBudget(clock);
      for await (const bytes of this.#messages(tsig.request, signal)) {
        const response = decodeResponse(bytes);
        if (response.id !== id) throw new RangeError('it answers another request');
        tsig.verify(bytes, response, clock.nowMs());
        if (take(response)) {
          if (tsig.isVerified) return response;
          throw new RangeError('its last message is not signed');
        }
        if (timeBudget.isSpent) await timeBudget.yieldNow();
      }
      throw new Error('it closed the connection');
    };
    const what = 'the exchange with the server';
    const deadline = { deadlineMs: EXCHANGE_MS_MAX, clock, what, signal: outer };
    return withDeadline(exchange, deadline).catch((cause: unknown) => {
      if (cause instanceof SkeinError) throw cause;
      const fault = cause instanceof RangeError ? 'sent a malformed answer' : 'does not answer';
      const message = `the server ${fault} (${messageOf(cause)}): check server, which must serve DNS over TCP`;
      throw new SkeinError('peer-unreachable', message, { cause, retryable: true });
    });
  }

  /** Sends `request` on a new connection, and yields the messages that arrive. */
  async *#messages(request: Buffer, signal: AbortSignal): AsyncGenerator<Buffer> {
    const { clock, createSocket = () => new Socket() } = this.#deps;
    const socket = createSocket();
    const abort = () => socket.destroy();
    signal.addEventListener('abort', abort);
    const timer = clock.after(CONNECT_MS_MAX, () => socket.destroy(new Error('connect timed out')));
    try {
      socket.connect(this.#settings.port, this.#settings.host, () => {
        timer.cancel();
        socket.write(sized(request));
      });
      let pending = Buffer.alloc(0);
      for await (const chunk of socket) {
        if (socket.bytesRead > RESPONSE_BYTES_MAX) throw tooLarge(`${RESPONSE_BYTES_MAX} bytes`);
        pending = Buffer.concat([pending, chunk]);
        while (pending.length >= 2 && pending.length >= 2 + pending.readUInt16BE(0)) {
          const end = 2 + pending.readUInt16BE(0);
          yield pending.subarray(2, end);
          pending = pending.subarray(end);
        }
      }
    } finally {
      timer.cancel();
      signal.removeEventListener('abort', abort);
      socket.destroy();
    }
  }
}

function tooLarge(limit: string): SkeinError {
  const remedy = 'delegate a smaller zone to the cluster, and name that in zones';
  return new SkeinError('config-invalid', `the zone has over ${limit}: ${remedy}`);
}
