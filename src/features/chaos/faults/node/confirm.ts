/** Asks the replicas' APIs whether an Injection still wants its fault. */

import { get } from 'node:https';
import { json } from 'node:stream/consumers';

/** What the stand-in (stand-in.ts) needs to read the Injection `name` from the API. */
export type Inquiry = {
  /** `host:port` of each replica's API. */
  readonly servers: readonly string[];
  readonly authorityPem: string;
  readonly token: string;
  readonly name: string;
  readonly uid: string;
};

/**
 * `reported` means that the fault is wanted, and that the Injection's status already has the node's
 * report of its target. `none` means that no API answered.
 */
export type Answer = 'wanted' | 'reported' | 'withdrawn' | 'none';

/**
 * The range of source ports for these requests, which a partition lets pass. It lies above the
 * kernel's default ephemeral range. The ports are used in rotation, because each stays in TIME_WAIT
 * for a minute after use.
 */
export const INQUIRY_PORTS = [61_000, 61_999] as const;

type Read = {
  readonly metadata?: { readonly uid?: string };
  readonly spec?: { readonly stop?: boolean };
  readonly status?: { readonly targets?: readonly unknown[] };
};

const DEADLINE_MS = 4000;
const PORT_COUNT = INQUIRY_PORTS[1] - INQUIRY_PORTS[0] + 1;

let turn = Math.floor(Math.random() * PORT_COUNT);

/**
 * Resolves with the first answer of any server. Reads are linearizable, so any answer is current.
 */
export async function confirm(inquiry: Inquiry): Promise<Answer> {
  const answered = new AbortController();
  const deadline = setTimeout(() => answered.abort(), DEADLINE_MS);
  try {
    return await Promise.any(inquiry.servers.map((one) => ask(one, inquiry, answered.signal)));
  } catch {
    return 'none';
  } finally {
    clearTimeout(deadline);
    answered.abort();
  }
}

/** Asks one server. Rejects if it gives no usable answer. */
function ask(server: string, inquiry: Inquiry, signal: AbortSignal): Promise<Answer> {
  const { authorityPem: ca, token, name, uid } = inquiry;
  const url = `https://${server}/apis/skein.io/v1/injections/${name}`;
  const options = {
    ca,
    signal,
    agent: false,
    headers: { authorization: `Bearer ${token}` },
    // Every serving certificate has this name, whichever address leads to the node.
    servername: 'kubernetes',
    localPort: INQUIRY_PORTS[0] + (turn++ % PORT_COUNT),
  };
  return new Promise((resolve, reject) => {
    const request = get(url, options, (response) => {
      const answerOf = ({ metadata, spec, status }: Read): Answer => {
        if (response.statusCode === 404) return 'withdrawn';
        if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
        if (metadata?.uid !== uid || spec?.stop) return 'withdrawn';
        return status?.targets?.length ? 'reported' : 'wanted';
      };
      (json(response) as Promise<Read>).then(answerOf).then(resolve, reject);
    });
    request.on('error', reject);
  });
}
