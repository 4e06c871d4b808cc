/** What a replica asks of a node about the proxy through which that node reaches the outside. */

import * as v from 'valibot';
import { declareMessage, NO_BODY } from '../../actors/messages/message.ts';

export const PROXY_REASONS = ['ProxyUnreachable', 'ProxyLoginRefused', 'ProxyUnusable'] as const;
export type ProxyReason = (typeof PROXY_REASONS)[number];

/** A failed probe of one proxy. */
export type ProbeFailure = {
  /** As host:port. */
  readonly proxy: string;
  readonly reason: ProxyReason;
  /** The outbound client's message, which names the proxy and has no credentials. */
  readonly message: string;
};

/** Both lists are empty if the node has no proxy. */
export type ProxyAnswer = {
  /** The proxies that have passed the probe, as host:port. */
  readonly working: readonly string[];
  readonly failures: readonly ProbeFailure[];
};

/** A probe fails if the proxy has not answered for this long. */
export const PROXY_PROBE_MS = 6000;

const line = (lengthMax: number) =>
  v.pipe(
    v.string(),
    v.nonEmpty(),
    v.transform((text) => text.slice(0, lengthMax).replace(/\p{Cc}/gu, ' ')),
  );
const FAILURE = v.object({
  proxy: line(260),
  reason: v.picklist(PROXY_REASONS),
  message: line(400),
});

/** Makes a node probe its proxies. The answer is a ProxyAnswer, and a worker's is not trusted. */
export const PROBE_PROXIES = declareMessage({
  method: 'node.proxy',
  senders: ['replica'],
  body: NO_BODY,
  answer: v.object({
    working: v.pipe(v.array(line(260)), v.maxLength(2)),
    failures: v.pipe(v.array(FAILURE), v.maxLength(2)),
  }),
  deadlineMs: PROXY_PROBE_MS + 2000,
});
