/**
 * The connection between the threads of one process, on virtual time: messages of one turn are sent
 * together, in order, and arrive with the delay of a busy receiving thread. They are lost when the
 * process ends.
 */

import type { Clock } from '../../../src/lib/clock.ts';
import type { ThreadPort } from '../../../src/lib/event-loop/thread-port.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { Product } from '../world/product.ts';
import { exponential } from '../world/swarm.ts';
import type { World } from '../world/world.ts';

export type ThreadPortsComponents = {
  readonly world: World;
  readonly product: Pick<Product, 'encode' | 'decode'>;
  readonly clock: Clock;
  readonly random: Random;
  /** Mean delay of a message between the threads. */
  readonly lagMs: number;
  /** Runs `action` in a turn of the process, unless it has ended. */
  readonly turn: (action: () => void) => void;
};

class SimThreadPort implements ThreadPort {
  readonly #components: ThreadPortsComponents;
  #other: SimThreadPort | undefined;
  #outgoing: unknown[] = [];
  #onSent: (() => void)[] = [];
  #isDue = false;
  #arrivesMs = 0;
  #handler: (message: unknown) => void = () => {};

  constructor(components: ThreadPortsComponents) {
    this.#components = components;
  }

  connect(other: SimThreadPort): void {
    this.#other = other;
  }

  post(message: unknown): void {
    this.hold(message);
    this.send();
  }

  hold(message: unknown): void {
    this.#outgoing.push(message);
  }

  send(): void {
    if (this.#isDue || this.#outgoing.length === 0) return;
    this.#isDue = true;
    this.#components.clock.soon(() => this.#flush());
  }

  whenSent(action: () => void): void {
    if (this.#outgoing.length === 0) action();
    else this.#onSent.push(action);
  }

  receive(handler: (message: unknown) => void): void {
    this.#handler = handler;
  }

  close(): void {
    this.#other = undefined;
  }

  #flush(): void {
    const { world, product, random, lagMs, turn } = this.#components;
    this.#isDue = false;
    const bytes = product.encode(this.#outgoing.splice(0));
    for (const action of this.#onSent.splice(0)) action();
    const other = this.#other;
    const lateMs = world.calm ? 0 : exponential(random, lagMs);
    this.#arrivesMs = Math.max(this.#arrivesMs, world.nowMs + lateMs);
    world.after(this.#arrivesMs - world.nowMs, () =>
      turn(() => {
        if (other === undefined) return;
        for (const message of product.decode(bytes) as unknown[]) other.#handler(message);
      }),
    );
  }
}

/** Returns both ends. */
export function threadPorts(components: ThreadPortsComponents): readonly [ThreadPort, ThreadPort] {
  const near = new SimThreadPort(components);
  const far = new SimThreadPort(components);
  near.connect(far);
  far.connect(near);
  return [near, far];
}
