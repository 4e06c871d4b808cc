/**
 * The operations of the clients, each with the times of its call and its response, in milliseconds
 * of one monotonic clock: all clients run in one process.
 */

type Called = {
  readonly key: string;
  readonly host: string;
  readonly startMs: number;
};

/** A write of a unique value. `expected`: only if the key is at this revision. */
export type WriteCall = Called & {
  readonly kind: 'write';
  readonly value: string;
  readonly expected?: number;
};

export type ReadCall = Called & { readonly kind: 'read' };

/**
 * `done`: the key's revision after a write, or found by a read (0: absent). `conflict`: refused
 * because the key was at another revision. `unknown`: no response; it may take effect at any time
 * after its call, or never.
 */
export type Operation =
  | (WriteCall & { readonly outcome: 'done'; readonly revision: number; readonly endMs: number })
  | (WriteCall & { readonly outcome: 'conflict'; readonly endMs: number })
  | (WriteCall & { readonly outcome: 'unknown' })
  | (ReadCall & {
      readonly outcome: 'done';
      readonly revision: number;
      readonly value: string | undefined;
      readonly endMs: number;
    });

/**
 * The operations of one run, by key, without those that certainly had no effect (refused, not
 * connected).
 */
export class History {
  readonly #byKey = new Map<string, Operation[]>();
  #count = 0;

  get keys(): readonly string[] {
    return [...this.#byKey.keys()];
  }

  get count(): number {
    return this.#count;
  }

  of(key: string): readonly Operation[] {
    return this.#byKey.get(key) ?? [];
  }

  add(operation: Operation): void {
    const known = this.#byKey.get(operation.key);
    if (known) known.push(operation);
    else this.#byKey.set(operation.key, [operation]);
    this.#count++;
  }
}
