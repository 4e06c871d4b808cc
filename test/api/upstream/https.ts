/** Asks a server over HTTPS. */

import { type Agent, request } from 'node:https';
import { text } from 'node:stream/consumers';
import type { Harness } from '../http/harness.ts';
import type { Ask } from './exchange.ts';
import type { Send } from './play.ts';

/** Sends requests as they are. */
export function sendOver(
  server: string,
  agent: Agent,
  always: Readonly<Record<string, string>>,
): Send {
  return ({ method, path, headers, body }) =>
    new Promise((resolve, reject) => {
      const length = { 'content-length': String(Buffer.byteLength(body ?? '')) };
      const options = { method, path, agent, headers: { ...length, ...headers, ...always } };
      request(server, options, (response) => {
        const { statusCode: code = 0, headers } = response;
        text(response).then((text) => resolve({ code, headers, text }), reject);
      })
        .on('error', reject)
        .end(body);
    });
}

/** Sends requests as they are to a test's own server. */
export const sendTo =
  (server: Harness): Send =>
  async ({ path, ...request }) => {
    const response = await server.open(path, request);
    const { statusCode: code = 0, headers } = response;
    return { code, headers, text: await text(response) };
  };

/** Asks JSON for JSON. */
export function askOver(
  server: string,
  agent: Agent,
  headers: Readonly<Record<string, string>>,
): Ask {
  const send = sendOver(server, agent, headers);
  return async (method, path, body, accept = 'application/json') => {
    const type = body === undefined ? {} : { 'content-type': 'application/json' };
    const sent = body === undefined ? {} : { body: JSON.stringify(body) };
    const { code, text } = await send({ method, path, headers: { accept, ...type }, ...sent });
    return { code, body: parsed(text) };
  };
}

/** A few refusals are plain text. */
function parsed(answer: string): unknown {
  try {
    return JSON.parse(answer);
  } catch {
    return { message: answer };
  }
}
