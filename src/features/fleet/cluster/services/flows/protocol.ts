/** Opens a flow over the fleet connection: one frame of request, one of answer, then the payload. */

import { crc32 } from 'node:zlib';
import * as v from 'valibot';
import type { Channels, MeshStream } from '../../../../../contracts/channels.ts';
import { withDeadline } from '../../../../../lib/async.ts';
import type { Clock } from '../../../../../lib/clock.ts';
import { decode, encode } from '../../../../../lib/codec.ts';
import { messageOf, SkeinError } from '../../../../../lib/errors.ts';
import { amount, type Infer } from '../../../../../lib/schema.ts';
import { anyObject } from '../../../../../resources/declared/schema.ts';
import { fits, type SchemaOf } from '../../../kinds/messages.ts';
import { HOST, PORT_FIELDS, SERVICE_KEY } from '../../../kinds/services.ts';
import { type Flow, FRAME_BYTES_MAX, Splicer } from './flow.ts';

export type FlowRequest = Infer<typeof REQUEST>;
/** A port of a Service. No address crosses clusters, so their ranges may overlap. */
export type Target = Omit<FlowRequest, 'affinity'>;

/** Resolves once a pod has taken the connection; rejects with the reason why none has. */
export type Connect = (request: FlowRequest) => Promise<Flow>;

type Link = { readonly channels: Channels; readonly clock: Clock; readonly signal: AbortSignal };

const PROTOCOL = '/skein/fleet/services/1';
const STREAM_OPTIONS = { frameBytesMax: FRAME_BYTES_MAX };
/**
 * How long the serving side waits for the request on a new stream, and for the opener to reset the
 * stream after a refusal.
 */
const OPENER_WAIT_MS = 10_000;

const REQUEST = v.object({
  ...PORT_FIELDS,
  service: SERVICE_KEY,
  host: v.optional(HOST),
  /** With session affinity: a number that stands for the client. */
  affinity: v.optional(amount),
});
/** `v.object` alone would take an array for an answer without a refusal. */
const ANSWER = v.pipe(anyObject(), v.object({ refusal: v.optional(v.string()) }));

/** The error of a connection that nobody takes. */
export const refused = (why: string): SkeinError => new SkeinError('peer-unreachable', why);

/** A 32-bit hash of the text. The multiplication spreads out the CRCs of similar texts. */
export const hashOf = (text: string): number => Math.imul(crc32(text), 0x9e3779b1) >>> 0;

/** Rendezvous hashing: a client keeps its first choice for as long as that is a candidate. */
export function byAffinity<T>(
  candidates: readonly T[],
  affinity: number,
  nameOf: (candidate: T) => string,
): T[] {
  return candidates
    .map((candidate) => ({ candidate, score: hashOf(`${affinity} ${nameOf(candidate)}`) }))
    .sort((a, b) => a.score - b.score)
    .map(({ candidate }) => candidate);
}

/** Returns a function that opens connections through `peer`, each within the deadline. */
export function connectThrough(link: Link, peer: string, deadlineMs: number): Connect {
  const open = async (request: FlowRequest, signal: AbortSignal): Promise<Flow> => {
    const options = { ...STREAM_OPTIONS, deadlineMs, signal };
    const flow = streamFlow(await link.channels.openStream(peer, PROTOCOL, options));
    signal.addEventListener('abort', flow.abort);
    try {
      signal.throwIfAborted();
      await flow.send(encode(request));
      const { refusal } = await readMessage(flow, ANSWER);
      if (refusal !== undefined) throw refused(refusal);
      return flow;
    } catch (error) {
      flow.abort();
      throw error;
    }
  };
  const deadline = { clock: link.clock, deadlineMs, what: `connecting through ${peer}` };
  return (request) => withDeadline((signal) => open(request, signal), deadline);
}

/** Splices each stream that a peer opens with the flow that `connect` gives for its request. */
export function serveFlows(
  link: Link,
  connect: (request: FlowRequest, peer: string) => Promise<Flow>,
): void {
  const splicer = new Splicer(link);
  const deadline = { clock: link.clock, deadlineMs: OPENER_WAIT_MS, what: 'opening a flow' };
  const serve = async (stream: MeshStream): Promise<void> => {
    const near = streamFlow(stream);
    const { service, protocol, port, host, affinity } = await withDeadline(
      () => readMessage(near, REQUEST),
      deadline,
    );
    const far = await connect({ service, protocol, port, host, affinity }, stream.peer).catch(
      messageOf,
    );
    if (typeof far !== 'string') {
      await near.send(encode({})).catch(near.abort);
      return splicer.splice(near, far);
    }
    // Wait for the opener to reset the stream. A reset from this side could overtake the refusal.
    const refuse = () => near.send(encode({ refusal: far })).then(near.read);
    await withDeadline(refuse, deadline).then(near.abort, near.abort);
  };
  link.channels.handle(PROTOCOL, serve, STREAM_OPTIONS);
}

async function readMessage<T>(flow: Flow, schema: SchemaOf<T>): Promise<T> {
  const frame = await flow.read();
  const message = frame && decode(frame);
  if (!fits(schema, message))
    throw new SkeinError('remote-failed', `a malformed message of ${PROTOCOL}`);
  return message;
}

function streamFlow(stream: MeshStream): Flow {
  const frames = stream.frames[Symbol.asyncIterator]();
  return {
    closed: stream.closed,
    read: async () => (await frames.next()).value,
    send: (bytes) => stream.send(bytes),
    closeWrite: () => stream.closeWrite(),
    abort: () => stream.abort(),
  };
}
