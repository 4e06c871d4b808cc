/**
 * A site's connection to its hub: dials, says hello, exchanges sections, and redials. It does not
 * use the cluster's API.
 */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import type {
  FleetConnection,
  FleetKey,
  FleetTransport,
} from '../../../../../contracts/fleet-transport.ts';
import { sleep } from '../../../../../lib/async.ts';
import { backoffMs } from '../../../../../lib/backoff.ts';
import { messageOf } from '../../../../../lib/errors.ts';
import { KeyedMutex } from '../../../../../lib/keyed-mutex.ts';
import { VERSION } from '../../../../../lib/version.ts';
import type { Fault, SchemaOf } from '../../../kinds/messages.ts';
import { HUB, type SiteContext } from '../../common/context.ts';
import { FleetChannels } from '../wire/fleet-channels.ts';
import { Outbox } from '../wire/outbox.ts';
import {
  ASSIGNMENT_BYTES_MAX,
  COPY_DETECTED,
  expectMessage,
  HELLO_ANSWER,
  HELLO_SUCCESSIONS_MAX,
  type Hello,
  JOIN_ANSWER,
  type Joined,
  type JoinRequest,
  METHODS,
  PROTOCOLS,
  PUSH,
  type Push,
  type PushAnswer,
  printable,
  REPORT_BYTES_MAX,
  REQUEST_DEADLINE_MS,
  type Refusal,
  readPush,
  refusal,
  UNKNOWN_SITE,
  type Welcome,
} from '../wire/protocol.ts';
import { dialOrFollow, type NewHubKey } from './follow-hub-key.ts';
import { newMark, Ratchet, type RatchetStore } from './ratchet.ts';

type SessionComponents = Pick<ControllerContext, 'clock' | 'random' | 'logger' | 'signal'> & {
  readonly transport: FleetTransport;
};

type SessionOptions = {
  readonly site: string;
  readonly key: FleetKey;
  /** The signed statements that lead from the site's former keys to `key`. Default: none. */
  readonly successions?: Hello['successions'];
  readonly hubKey: string;
  /** Stores the hub's new key, for which the caller starts a new session. Default: it is ignored. */
  onNewHubKey?(found: NewHubKey): Promise<void>;
  readonly ratchet: RatchetStore;
  addresses(): readonly string[];
  /** The token and labels to present if the hub does not know the site. */
  invitation(): Omit<JoinRequest, 'site'> | undefined;
  /** Returns the last receipt that the hub gave to the site. Default: none. */
  receipt?(): string | undefined;
  /** Called when `state` or `reportProblem` may have changed. */
  onChange?(): void;
};

export type SessionState =
  | { readonly kind: 'connected'; readonly connection: FleetConnection }
  | { readonly kind: 'offline'; readonly why: string; readonly sinceMs: number }
  | ({ readonly kind: 'refused' } & Fault);

type Inbox = {
  readonly schema: SchemaOf<unknown>;
  store(value: unknown): Promise<void>;
  digest: string;
};

const REDIAL = { initialMs: 1000, maxMs: 60_000, jitter: 0.9 };
/**
 * Redial less often after a refusal: each try costs a handshake, and a refusal lasts until a person
 * acts.
 */
const REDIAL_REFUSED = { initialMs: 1000, maxMs: 300_000, jitter: 0.3 };
/** A connection that ends sooner counts as a failure for the back-off. */
const STABLE_MS = 10_000;
const REPORT_REST_MS = 500;

export class SiteSession {
  /** What a SiteContext has beyond the context of a controller. */
  readonly context: Omit<SiteContext, keyof ControllerContext>;
  readonly #components: SessionComponents;
  readonly #options: SessionOptions;
  readonly #instance = newMark();
  readonly #ratchet: Ratchet;
  readonly #outbox: Outbox;
  readonly #channels = new FleetChannels((peer) => (peer === HUB ? this.#connection : undefined));
  readonly #inboxes = new Map<string, Inbox>();
  readonly #storing = new KeyedMutex();
  readonly #listeners: (() => void)[] = [];
  #state: SessionState;
  #waking = new AbortController();

  constructor(components: SessionComponents, options: SessionOptions) {
    this.#components = components;
    this.#options = options;
    this.#state = {
      kind: 'offline',
      why: 'no answer yet',
      sinceMs: components.clock.monotonicMs(),
    };
    this.#ratchet = new Ratchet(options.ratchet);
    this.#outbox = new Outbox(components, {
      bytesMax: REPORT_BYTES_MAX,
      restMs: REPORT_REST_MS,
      onProblem: () => options.onChange?.(),
    });
    this.#channels.serve(METHODS.push, (body) => this.#receive(expectMessage(body, PUSH)));
    this.#channels.serve(METHODS.challenge, async () => {
      if (this.#connection) await this.#ratchet.step(this.#connection);
    });
    this.context = {
      site: options.site,
      channels: this.#channels,
      isConnected: () => this.#connection !== undefined,
      onConnection: (listener) => void this.#listeners.push(listener),
      report: ({ name }, value) => this.#outbox.set(name, value),
      onAssignment: ({ name, schema }, store) =>
        void this.#inboxes.set(name, { schema, store, digest: '' }),
      verify: (text, signature) => components.transport.verify(options.hubKey, text, signature),
    };
  }

  get state(): SessionState {
    return this.#state;
  }

  get reportProblem(): string | undefined {
    return this.#outbox.problem;
  }

  get #connection(): FleetConnection | undefined {
    return this.#state.kind === 'connected' ? this.#state.connection : undefined;
  }

  /** Ends the wait before the next dial. */
  wake(): void {
    this.#waking.abort();
  }

  /** Keeps the site connected until the signal fires. */
  async run(): Promise<void> {
    const { clock, random, signal } = this.#components;
    const wake = (): void => this.wake();
    signal.addEventListener('abort', wake, { once: true });
    for (let failures = 0; !signal.aborted; failures++) {
      this.#waking = new AbortController();
      const startMs = clock.monotonicMs();
      const end = await this.#connect().catch(messageOf);
      if (signal.aborted) return;
      const before = this.#state;
      if (before.kind === 'connected' && clock.monotonicMs() - startMs >= STABLE_MS) failures = 0;
      if (typeof end === 'string') {
        const sinceMs = before.kind === 'offline' ? before.sinceMs : clock.monotonicMs();
        this.#become({ kind: 'offline', why: printable(end), sinceMs });
      } else {
        this.#become(refusal(end.reason, printable(end.message)));
      }
      const waitMs = backoffMs(failures, typeof end === 'string' ? REDIAL : REDIAL_REFUSED, random);
      await sleep(waitMs, clock, this.#waking.signal).catch(() => undefined);
    }
  }

  /** Runs one connection to its end. Resolves with the hub's refusal, or with why it ended. */
  async #connect(): Promise<Refusal | string> {
    const { transport, signal, logger } = this.#components;
    const { key, hubKey: peerId } = this.#options;
    // The hub's first requests may overtake its welcome.
    const ready = Promise.withResolvers<void>();
    const handlers = this.#channels.handlersFor(HUB, ready.promise);
    const addresses = this.#options.addresses();
    const connection = await dialOrFollow(transport, {
      key,
      addresses,
      peerId,
      name: HUB,
      handlers,
      signal,
    });
    if ('hubKey' in connection) {
      await this.#options.onNewHubKey?.(connection);
      return 'the hub has replaced its key';
    }
    const close = (): void => connection.close('the site closed the connection');
    signal.addEventListener('abort', close);
    try {
      signal.throwIfAborted();
      const answer = await this.#introduce(connection);
      if (answer.kind === 'refused') return answer;
      // The ratchet's step needs a write. A site whose disk is full must still be visible at the
      // hub, so it continues without the step.
      await this.#ratchet.onWelcome(connection, answer.ticket).catch((error: unknown) => {
        if (!signal.aborted)
          logger.warn({ error }, 'the session with the hub could not be recorded');
      });
      this.#outbox.attach(connection, answer.digests);
      this.#become({ kind: 'connected', connection });
      ready.resolve();
      return (await connection.ended).reason;
    } finally {
      signal.removeEventListener('abort', close);
      this.#outbox.detach();
      close();
    }
  }

  async #introduce(connection: FleetConnection): Promise<Welcome | Refusal> {
    const answer = await this.#sayHello(connection);
    if (answer.kind === 'welcome') return answer;
    if (answer.reason === COPY_DETECTED) await this.#ratchet.becomeCopy();
    const invitation = answer.reason === UNKNOWN_SITE && this.#options.invitation();
    if (!invitation) return answer;
    const joined = await requestJoin(connection, { ...invitation, site: this.#options.site });
    return joined.kind === 'refused' ? joined : this.#sayHello(connection);
  }

  async #sayHello(connection: FleetConnection): Promise<Welcome | Refusal> {
    const hello: Hello = {
      ...(await this.#ratchet.claim()),
      protocols: PROTOCOLS,
      site: this.#options.site,
      version: VERSION,
      instance: this.#instance,
      successions: this.#options.successions?.slice(-HELLO_SUCCESSIONS_MAX),
      receipt: this.#options.receipt?.(),
      digests: Object.fromEntries([...this.#inboxes].map(([name, { digest }]) => [name, digest])),
    };
    const options = { deadlineMs: REQUEST_DEADLINE_MS };
    return expectMessage(await connection.request(METHODS.hello, hello, options), HELLO_ANSWER);
  }

  async #receive(push: Push): Promise<PushAnswer> {
    const inbox = this.#inboxes.get(push.name);
    if (inbox === undefined) return refusal('UnknownSection', 'the site does not know it');
    const read = readPush(push, inbox.schema, ASSIGNMENT_BYTES_MAX);
    if (read.kind === 'refused') return read;
    const release = await this.#storing.take(push.name, this.#components.signal);
    try {
      inbox.digest = '';
      await inbox.store(read.value);
      inbox.digest = read.digest;
      return { kind: 'stored' };
    } finally {
      release();
    }
  }

  #become(state: SessionState): void {
    const before = this.#connection;
    this.#state = state;
    this.#options.onChange?.();
    if (before !== this.#connection) for (const listener of this.#listeners) listener();
  }
}

/** Asks the hub for a Site with the connection's key. It may be repeated. */
export async function requestJoin(
  connection: FleetConnection,
  { site, labels, id, secret }: JoinRequest,
): Promise<Joined | Refusal> {
  const options = { deadlineMs: REQUEST_DEADLINE_MS };
  const answer = await connection.request(METHODS.join, { site, labels, id, secret }, options);
  return expectMessage(answer, JOIN_ANSWER);
}
