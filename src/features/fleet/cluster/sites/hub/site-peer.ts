/** What a hub's leader holds in memory for one Site. */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import type { FleetConnection } from '../../../../../contracts/fleet-transport.ts';
import type { Clock } from '../../../../../lib/clock.ts';
import { TokenBucket } from '../../../../../lib/token-bucket.ts';
import { Outbox } from '../wire/outbox.ts';
import { ASSIGNMENT_BYTES_MAX, type Hello, LEFT } from '../wire/protocol.ts';
import type { SiteFacts } from './decide-site.ts';

export type Session = Pick<Hello, 'instance' | 'version'> & {
  readonly connection: FleetConnection;
  /**
   * The ratchet's mark for this session. If the Site has another mark, a person has accepted a copy
   * in place of this cluster.
   */
  mark: string | undefined;
};

type PeerListeners = { readonly onFacts: () => void; readonly onConnection: () => void };

/**
 * The rate limits of one site, as token buckets. Hellos have a bucket of their own, so that a copy
 * that keeps calling cannot use up the reports and steps of the original.
 */
const RATES = {
  reports: { burst: 60, everyMs: 2000 },
  hellos: { burst: 30, everyMs: 10_000 },
  // Hellos with a retired key count separately, so that its thief cannot lock the site out.
  retiredHellos: { burst: 30, everyMs: 10_000 },
  steps: { burst: 60, everyMs: 5000 },
};

export class SitePeer {
  readonly outbox: Outbox;
  readonly #clock: Clock;
  readonly #listeners: PeerListeners;
  readonly #buckets: { [Name in keyof typeof RATES]?: TokenBucket } = {};
  #session: Session | undefined;
  #absence: { readonly kind: 'unseen' | 'lost' | 'left'; readonly sinceMs: number };
  #copyCalledMs: number;
  #throttledMs = -Infinity;

  constructor(context: ControllerContext, listeners: PeerListeners) {
    this.#clock = context.clock;
    this.#listeners = listeners;
    this.#copyCalledMs = context.clock.monotonicMs();
    this.#absence = { kind: 'unseen', sinceMs: this.#copyCalledMs };
    this.outbox = new Outbox(context, {
      bytesMax: ASSIGNMENT_BYTES_MAX,
      restMs: 0,
      onProblem: listeners.onFacts,
    });
  }

  get session(): Session | undefined {
    return this.#session;
  }

  get facts(): Omit<SiteFacts, 'reported' | 'listenProblem'> {
    const atMs = this.#clock.monotonicMs();
    return {
      nowMs: this.#clock.nowMs(),
      presence: this.#session
        ? { kind: 'connected', version: this.#session.version }
        : { kind: this.#absence.kind, ageMs: atMs - this.#absence.sinceMs },
      copyAgeMs: atMs - this.#copyCalledMs,
      throttledAgeMs: atMs - this.#throttledMs,
      assignmentProblem: this.outbox.problem,
    };
  }

  /** Takes a token from the bucket and returns 0, or returns the time until it has a token. */
  throttleMs(name: keyof typeof RATES): number {
    const atMs = this.#clock.monotonicMs();
    this.#buckets[name] ??= new TokenBucket(RATES[name]);
    if (this.#buckets[name].maybeTake(atMs)) return 0;
    if (atMs - this.#throttledMs >= RATES[name].everyMs) {
      this.#throttledMs = atMs;
      this.#listeners.onFacts();
    }
    return this.#buckets[name].waitMs(atMs);
  }

  noteCopy(): void {
    this.#copyCalledMs = this.#clock.monotonicMs();
  }

  /** Makes `connection` the site's only one. */
  connect(connection: FleetConnection, hello: Hello, mark: string | undefined): void {
    this.disconnect('a newer connection has replaced this one');
    const session = { connection, instance: hello.instance, version: hello.version, mark };
    this.#session = session;
    connection.admit(hello.site);
    this.outbox.attach(connection, hello.digests);
    void connection.ended.then(({ reason }) => {
      if (this.#session === session) this.disconnect(reason);
    });
    this.#listeners.onFacts();
    this.#listeners.onConnection();
  }

  disconnect(reason: string): void {
    const session = this.#session;
    if (session === undefined) return;
    this.#session = undefined;
    this.#absence = { kind: reason === LEFT ? 'left' : 'lost', sinceMs: this.#clock.monotonicMs() };
    this.outbox.detach();
    session.connection.close(reason);
    this.#listeners.onFacts();
    this.#listeners.onConnection();
  }
}
