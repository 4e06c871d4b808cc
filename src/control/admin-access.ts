/** Requests to a node's API without kubectl, with a kubeconfig that the control socket has issued. */

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { parse } from 'yaml';

type Fields = Readonly<Record<string, string | undefined>>;
type Kubeconfig = { clusters?: { cluster: Fields }[]; users?: { user: Fields }[] };

export type AdminAccess = {
  /** The cluster's CA, as PEM. */
  readonly authority: string;
  /** Resolves with the body. Rejects with the reason and message of any status but 200. */
  send(method: 'GET' | 'POST', path: string): Promise<string>;
};

/** A POST answers with a `LoginCode` for the console. */
export const LOGIN_CODES_PATH = '/skein/v1/sessions/codes';
const REQUEST_MS = 10_000;

/** The text of a `-data` field of a kubeconfig. */
export const decoded = (data = ''): string => Buffer.from(data, 'base64').toString();

/** Sends requests to `server`, an https URL. The server in the kubeconfig is ignored. */
export function adminAccess(server: string, kubeconfig: string): AdminAccess {
  const { clusters, users } = parse(kubeconfig) as Kubeconfig;
  const authority = decoded(clusters?.[0]?.cluster['certificate-authority-data']);
  return {
    authority,
    async send(method, path) {
      const outgoing = request(server + path, {
        method,
        ca: authority,
        cert: decoded(users?.[0]?.user['client-certificate-data']),
        key: decoded(users?.[0]?.user['client-key-data']),
        agent: false,
        signal: AbortSignal.timeout(REQUEST_MS),
      });
      const [response] = (await once(outgoing.end(), 'response')) as [IncomingMessage];
      const body = await text(response);
      if (response.statusCode === 200) return body;
      const { reason, message } = JSON.parse(body) as Fields;
      throw new Error(`${reason}: ${message}`);
    },
  };
}
