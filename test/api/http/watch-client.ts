import type { IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import type { Test } from 'tap';
import type { Harness } from './harness.ts';

type Frame = { type: string; object: Record<string, never> };

/** The frames of a watch, one at a time. */
export async function watch(t: Test, server: Harness, path: string, accept = 'application/json') {
  const response: IncomingMessage = await server.open(path, { headers: { accept } });
  t.teardown(() => response.destroy());
  response.on('error', () => undefined);
  const lines = createInterface({ input: response })[Symbol.asyncIterator]();
  return {
    response,
    // biome-ignore lint/suspicious/noExplicitAny: tests look into arbitrary frames
    async next(): Promise<any> {
      const { value, done } = await lines.next();
      return done ? undefined : (JSON.parse(value) as Frame);
    },
  };
}
