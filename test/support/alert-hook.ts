/** A webhook that records the alerts that it accepts. */

import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { Test } from 'tap';
import type { KeyPair } from '../../src/api/auth/pki.ts';
import type { Alert } from '../../src/features/alerts/kinds/alert-receiver.ts';

export type HookMessage = { readonly status: string; readonly alerts: readonly [Alert] };

export class AlertHook {
  url = '';
  /** The answer to the next requests. */
  code: number | 'none' = 200;
  /** Messages with this text get the answer 500. */
  refused: string | undefined;
  /** Of the last request. */
  authorization: string | undefined;
  readonly #messages: HookMessage[] = [];

  /** Listens until the test ends; by default on loopback, without TLS. */
  static async start(t: Test, { host = '127.0.0.1', tls }: { host?: string; tls?: KeyPair } = {}) {
    const hook = new AlertHook();
    const listener: RequestListener = async (request, answer) => {
      const message = await json(request).catch(() => undefined);
      hook.authorization = request.headers.authorization;
      const code =
        hook.refused && JSON.stringify(message)?.includes(hook.refused) ? 500 : hook.code;
      if (message && code === 200) hook.#messages.push(message as HookMessage);
      if (code !== 'none') answer.writeHead(code).end();
    };
    const server = tls
      ? createTlsServer({ cert: tls.certificatePem, key: tls.keyPem }, listener)
      : createServer(listener);
    await once(server.listen(0, host), 'listening');
    t.teardown(() => server.close().closeAllConnections());
    hook.url = `${tls ? 'https' : 'http'}://${host}:${(server.address() as AddressInfo).port}`;
    return hook;
  }

  /** The messages whose alert has all these values among its labels. */
  about(...values: string[]): HookMessage[] {
    return this.#messages.filter(({ alerts: [{ labels }] }) =>
      values.every((value) => Object.values(labels).includes(value)),
    );
  }

  /** Their statuses: `firing resolved`. */
  told(...values: string[]): string {
    return this.about(...values)
      .map(({ status }) => status)
      .join(' ');
  }
}
