/**
 * The endpoints at which one peer's device may be reached: which to probe when, and which to use.
 * Pure: monotonic time is passed with each call.
 */

/** The kinds of candidates, the most preferred first. */
const KINDS = ['advertised', 'observed', 'relayed'] as const;

export type CandidateKind = (typeof KINDS)[number];
export type Offer = { readonly endpoint: string; readonly kind: CandidateKind };
export type Ping = { readonly endpoint: string; readonly nonce: string };

/** The endpoint in use. It stays while none answers: the peer's process may be down. */
export type Choice = Offer & {
  /**
   * - `confirmed`: the last ping was answered.
   * - `asked`: a ping is unanswered so far, and is being repeated.
   * - `silent`: the repetitions were not answered either.
   * - `lost`: nor was a later ping.
   */
  readonly state: 'confirmed' | 'asked' | 'silent' | 'lost';
  /** False in the first seconds after it was chosen. */
  readonly isSettled: boolean;
  readonly roundTripMs: number;
};

type Candidate = Offer & {
  works: boolean;
  /** The number of pings sent since the candidate's last answer. */
  unanswered: number;
  /** The send times of the latest unanswered pings, by nonce. */
  readonly sent: Map<string, number>;
  sentMs: number;
  dueMs: number;
  roundTripMs: number;
};

/** The ping interval of a working endpoint, and of all candidates while none works. */
const INTERVAL_MS = 5000;
/**
 * The ping interval of a candidate that would be better than the endpoint in use. It is below the
 * 30 s for which a router keeps an unanswered mapping.
 */
const SEARCH_INTERVAL_MS = 20_000;
/** If either node is metered, both intervals are multiplied by this. */
const METERED_FACTOR = 12;
/** A ping is repeated after two round trips of the endpoint in use, within these bounds. */
const RETRY_MS_MIN = 400;
const RETRY_MS_MAX = 4000;
/** With 2 % loss each way, seven pings in a row fail once in 6 billion. */
const RETRIES = 6;
/**
 * After a switch, the new endpoint is confirmed by this many further pings, CONFIRMATION_MS apart,
 * and the device is configured again each time. Packets still in flight on the former path can make
 * WireGuard return to that path.
 */
const CONFIRMATIONS = 3;
const CONFIRMATION_MS = 700;
const HEARD_MAX = 2;
const NONCES_MAX = 8;

export class Candidates {
  isMetered = false;
  #all = new Map<string, Candidate>();
  /**
   * The candidates by source: `known` from Nodes and key records, `told` from the content of the
   * peer's pings, and `heard` from the source addresses of those pings.
   */
  readonly #offers: Record<'known' | 'told' | 'heard', readonly Offer[]> = {
    known: [],
    told: [],
    heard: [],
  };
  #chosen: Candidate | undefined;
  #confirmations = 0;
  #lastHeard: string | undefined;
  /** Until this time all candidates are pinged, even if the chosen one works. */
  #searchUntilMs = 0;

  /** Undefined until an endpoint has answered. */
  get choice(): Choice | undefined {
    if (this.#chosen === undefined) return undefined;
    const { endpoint, kind, works, unanswered, roundTripMs } = this.#chosen;
    const failure = unanswered > RETRIES + 1 ? 'lost' : 'silent';
    const state = works ? (unanswered === 0 ? 'confirmed' : 'asked') : failure;
    return { endpoint, kind, state, roundTripMs, isSettled: this.#confirmations >= CONFIRMATIONS };
  }

  /** The endpoints that bypass the relay. */
  get direct(): readonly string[] {
    return [...this.#all.values()].flatMap((one) => (one.kind === 'relayed' ? [] : one.endpoint));
  }

  /** Replaces the offers of one source. */
  offer(source: 'known' | 'told' | 'heard', offers: readonly Offer[]): void {
    this.#offers[source] = offers;
    const { known, told, heard } = this.#offers;
    const all = new Map<string, Candidate>();
    for (const offer of [...known, ...told, ...heard, ...(this.#chosen ? [this.#chosen] : [])]) {
      if (all.has(offer.endpoint)) continue;
      all.set(offer.endpoint, this.#all.get(offer.endpoint) ?? untried(offer));
    }
    this.#all = all;
  }

  /**
   * Records that a ping of the peer has come from `endpoint`, which makes that endpoint worth
   * pinging.
   */
  hear(endpoint: string): void {
    if (!this.#all.has(endpoint)) {
      const offer = { endpoint, kind: 'observed' } as const;
      this.offer('heard', [offer, ...this.#offers.heard].slice(0, HEARD_MAX));
    }
    const candidate = this.#all.get(endpoint);
    if (candidate && !candidate.works) this.#hurry(candidate);
    // A ping from another source than last time means that the peer has moved, or doubts the path
    // in use. Check that path soon.
    if (this.#chosen && endpoint !== this.#lastHeard) this.#hurry(this.#chosen);
    this.#lastHeard = endpoint;
  }

  /**
   * Call when our own outer address has changed. All candidates are pinged again, which tells the
   * peer the new address.
   */
  search(nowMs: number): void {
    this.#searchUntilMs = nowMs + 2 * this.#retryMs;
    for (const candidate of this.#all.values()) {
      if (!candidate.works) candidate.unanswered = Math.min(candidate.unanswered, 1);
      this.#hurry(candidate);
    }
  }

  /** The pings to send now, and when to ask again; never if there is no candidate. */
  takePings(nowMs: number, newNonce: () => string): { pings: Ping[]; nextMs: number } {
    const pings: Ping[] = [];
    let nextMs = Number.POSITIVE_INFINITY;
    // Handle the chosen candidate first: whether it is silent decides whether the others are
    // pinged.
    for (const candidate of new Set([this.#chosen ?? [], [...this.#all.values()]].flat())) {
      if (!this.#isWanted(candidate, nowMs)) {
        Object.assign(candidate, { works: false, unanswered: 0, dueMs: 0 });
        continue;
      }
      if (candidate.dueMs <= nowMs) pings.push(this.#ping(candidate, newNonce(), nowMs));
      nextMs = Math.min(nextMs, candidate.dueMs);
    }
    if (this.#chosen?.works === false) {
      const working = [...this.#all.values()].filter(({ works }) => works);
      const [best] = working.sort((a, b) => rankOf(a) - rankOf(b));
      if (best) nextMs = Math.min(nextMs, this.#choose(best, nowMs));
    }
    return { pings, nextMs };
  }

  /** Takes an answer. Returns the endpoint that was asked; undefined if no open ping has that nonce. */
  takePong(nonce: string, nowMs: number): Offer | undefined {
    const candidate = [...this.#all.values()].find(({ sent }) => sent.has(nonce));
    if (candidate === undefined) return undefined;
    const chosen = this.#chosen;
    const isBetter = !chosen?.works || rankOf(candidate) < rankOf(chosen);
    const roundTripMs = nowMs - (candidate.sent.get(nonce) ?? nowMs);
    const dueMs = nowMs + this.#paced(INTERVAL_MS);
    Object.assign(candidate, { works: true, unanswered: 0, roundTripMs, dueMs });
    candidate.sent.clear();
    if (isBetter) this.#choose(candidate, nowMs);
    else if (candidate === chosen && ++this.#confirmations < CONFIRMATIONS) {
      candidate.dueMs = nowMs + CONFIRMATION_MS;
    }
    return candidate;
  }

  /** Changes whenever the device should be configured again. */
  get version(): string {
    const { endpoint, state } = this.choice ?? {};
    const health = state === 'asked' ? 'confirmed' : state;
    return `${endpoint} ${health} ${Math.min(this.#confirmations, CONFIRMATIONS)}`;
  }

  #choose(candidate: Candidate, nowMs: number): number {
    this.#chosen = candidate;
    this.#confirmations = 0;
    candidate.dueMs = Math.min(candidate.dueMs, nowMs + CONFIRMATION_MS);
    return candidate.dueMs;
  }

  #isWanted(candidate: Candidate, nowMs: number): boolean {
    const chosen = this.#chosen;
    if (!chosen?.works || chosen.unanswered > 1 || nowMs < this.#searchUntilMs) return true;
    return candidate === chosen || rankOf(candidate) < rankOf(chosen);
  }

  #ping(candidate: Candidate, nonce: string, nowMs: number): Ping {
    const { sent, endpoint } = candidate;
    sent.set(nonce, nowMs);
    for (const old of [...sent.keys()].slice(0, -NONCES_MAX)) sent.delete(old);
    if (++candidate.unanswered > RETRIES) candidate.works = false;
    const restMs = this.#paced(this.#chosen?.works ? SEARCH_INTERVAL_MS : INTERVAL_MS);
    candidate.sentMs = nowMs;
    candidate.dueMs = nowMs + (candidate.unanswered > RETRIES ? restMs : this.#retryMs);
    return { endpoint, nonce };
  }

  #hurry(candidate: Candidate): void {
    candidate.dueMs = Math.min(candidate.dueMs, candidate.sentMs + this.#retryMs);
  }

  /**
   * The time until an unanswered ping is repeated. It grows with the round trip, because a
   * repetition makes the peer ping too: if every ping on a slow link were repeated, neither end
   * would ever pause.
   */
  get #retryMs(): number {
    return Math.min(Math.max(2 * (this.#chosen?.roundTripMs ?? 0), RETRY_MS_MIN), RETRY_MS_MAX);
  }

  #paced(intervalMs: number): number {
    return this.isMetered ? METERED_FACTOR * intervalMs : intervalMs;
  }
}

const rankOf = ({ kind }: Offer): number => KINDS.indexOf(kind);

const untried = ({ endpoint, kind }: Offer): Candidate => ({
  endpoint,
  kind,
  works: false,
  unanswered: 0,
  sent: new Map(),
  sentMs: Number.NEGATIVE_INFINITY,
  dueMs: 0,
  roundTripMs: 0,
});
