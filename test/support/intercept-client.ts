/** Replaces methods of a client, and of the clients that agents derive from it. */

import type { Client } from '../../src/client/types.ts';

const DERIVING: readonly unknown[] = ['as', 'named', 'fenced'];

/** `replace` is called at each access, and returns undefined to keep a method. */
export function interceptClient(
  inner: Client,
  replace: (method: string | symbol, inner: Client) => unknown,
): Client {
  return new Proxy(inner, {
    get(target, name) {
      const value: unknown = Reflect.get(target, name);
      if (typeof value !== 'function') return value;
      if (!DERIVING.includes(name)) return replace(name, target) ?? value.bind(target);
      return (...args: unknown[]) => interceptClient(value.apply(target, args), replace);
    },
  });
}
