/** Keeps sections current at a peer: sends the newest value of each whose digest differs there. */

import { canonicalJson } from '../../../../../../agents/common/writes.ts';
import type { FleetConnection } from '../../../../../contracts/fleet-transport.ts';
import { sleep } from '../../../../../lib/async.ts';
import { backoffMs } from '../../../../../lib/backoff.ts';
import type { Clock } from '../../../../../lib/clock.ts';
import { messageOf } from '../../../../../lib/errors.ts';
import type { Random } from '../../../../../lib/random.ts';
import {
  type Digests,
  digestOf,
  expectMessage,
  METHODS,
  PUSH_ANSWER,
  type Push,
  printable,
} from './protocol.ts';

type OutboxComponents = { readonly clock: Clock; readonly random: Random };

type OutboxOptions = {
  readonly bytesMax: number;
  /** The pause after each value of a section, in which further changes are merged. */
  readonly restMs: number;
  readonly onProblem: () => void;
};

/** The state of the receiving peer during one connection. */
type Receiver = {
  readonly connection: FleetConnection;
  readonly digests: Map<string, string>;
  readonly sending: Set<string>;
  readonly ending: AbortController;
};

/** Enough for the largest value at 32 kbit/s. */
const PUSH_DEADLINE_MS = 180_000;
const RETRY = { initialMs: 500, maxMs: 300_000 };
/** The number of consecutive failures that are not yet reported as a problem. */
const QUIET_FAILURES = 3;

export class Outbox {
  readonly #components: OutboxComponents;
  readonly #options: OutboxOptions;
  readonly #values = new Map<string, Push & { readonly digest: string }>();
  readonly #problems = new Map<string, string>();
  #receiver: Receiver | undefined;

  constructor(components: OutboxComponents, options: OutboxOptions) {
    this.#components = components;
    this.#options = options;
  }

  /** A section that the peer does not store, and why. */
  get problem(): string | undefined {
    const [first] = this.#problems;
    return first && `"${first[0]}": ${first[1]}`;
  }

  set(name: string, value: unknown): void {
    const text = canonicalJson(value);
    const fits = Buffer.byteLength(text) <= this.#options.bytesMax;
    this.#values.set(name, { name, text: fits ? text : undefined, digest: digestOf(text) });
    void this.#send(name);
  }

  /** Sends over `connection` from now on. Sections that `digests` lacks are unknown to the peer. */
  attach(connection: FleetConnection, digests: Digests): void {
    this.detach();
    this.#receiver = {
      connection,
      digests: new Map(Object.entries(digests)),
      sending: new Set(),
      ending: new AbortController(),
    };
    for (const name of this.#values.keys()) void this.#send(name);
  }

  detach(): void {
    this.#receiver?.ending.abort();
    this.#receiver = undefined;
    this.#problems.clear();
  }

  async #send(name: string): Promise<void> {
    const receiver = this.#receiver;
    if (!receiver?.digests.has(name) || receiver.sending.has(name)) return;
    const { clock, random } = this.#components;
    const { signal } = receiver.ending;
    receiver.sending.add(name);
    for (let failures = 0; !signal.aborted; ) {
      const value = this.#values.get(name);
      if (value === undefined || value.digest === receiver.digests.get(name)) break;
      // If the answer is lost, the peer may have either value.
      receiver.digests.set(name, '');
      let waitMs = this.#options.restMs;
      try {
        const options = { deadlineMs: PUSH_DEADLINE_MS, signal };
        const body = await receiver.connection.request(
          METHODS.push,
          { name, text: value.text },
          options,
        );
        const answer = expectMessage(body, PUSH_ANSWER);
        if (answer.kind === 'later') {
          waitMs = Math.max(
            backoffMs(failures++, RETRY, random),
            Math.min(answer.afterMs, RETRY.maxMs),
          );
        } else {
          failures = 0;
          receiver.digests.set(name, value.digest);
          this.#note(name, answer.kind === 'refused' ? answer.message : undefined);
        }
      } catch (error) {
        waitMs = backoffMs(failures++, RETRY, random);
        if (failures > QUIET_FAILURES && !signal.aborted) this.#note(name, messageOf(error));
      }
      if (waitMs > 0) await sleep(waitMs, clock, signal).catch(() => undefined);
    }
    receiver.sending.delete(name);
  }

  #note(name: string, problem: string | undefined): void {
    if (problem !== undefined) this.#problems.set(name, printable(problem));
    else if (!this.#problems.delete(name)) return;
    this.#options.onProblem();
  }
}
