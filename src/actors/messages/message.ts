/** The declaration of a request between nodes, and how to send one. See ../README.md. */

import * as v from 'valibot';
import { SkeinError } from '../../lib/errors.ts';
import { isRecord } from '../../lib/is-record.ts';
import { type Infer, malformedText } from '../../lib/schema.ts';
import type { Mesh, PeerId, PeerRole } from '../../mesh/types.ts';

/** What messages and orders have in common. */
export type Exchange<
  B extends v.GenericSchema = v.GenericSchema,
  A extends v.GenericSchema = v.GenericSchema,
> = {
  /** Fields that the schema does not name are dropped, so a later release may add fields. */
  readonly body: B;
  readonly answer: A;
  /** How long the sender waits for the answer. */
  readonly deadlineMs: number;
  /** The largest encoded request. Default `BYTES_MAX`. */
  readonly bytesMax?: number;
  /** The most unanswered requests of one sender. Default `CONCURRENT_MAX`. */
  readonly concurrentMax?: number;
};

/** A request that one node may send to an actor on another node, and the actor's answer. */
export type Message<
  B extends v.GenericSchema = v.GenericSchema,
  A extends v.GenericSchema = v.GenericSchema,
> = Exchange<B, A> & {
  /** The name on the wire, which never changes once it is released. It also names the actor. */
  readonly method: string;
  readonly senders: readonly PeerRole[];
};

/** `body` may be left out if the schema takes none. `deadlineMs` replaces the declared deadline. */
export type Sending<B extends v.GenericSchema> = {
  readonly signal?: AbortSignal | undefined;
  readonly deadlineMs?: number;
} & (undefined extends Infer<B> ? { readonly body?: Infer<B> } : { readonly body: Infer<B> });

export const BYTES_MAX = 64 * 1024;
export const CONCURRENT_MAX = 1024;

/** The body of a message that has no fields. Releases differ in which of these they send. */
export const NO_BODY = v.nullish(v.object({}));

/** An answer that the sender ignores, or reads with a parser that leaves out its unknown parts. */
export const UNCHECKED = v.unknown();

/**
 * An answer of which only the outer form is checked. For large reports that the sender passes on
 * without acting on their fields.
 */
export const anyRecord = <T extends object>() => v.custom<T>(isRecord);

/** Declares a message. Export the result, so that the test of all messages finds it. */
export function declareMessage<B extends v.GenericSchema, A extends v.GenericSchema>(
  message: Message<B, A>,
): Message<B, A> {
  return message;
}

/**
 * Sends a message to `peer`, which may be this node, and resolves with the checked answer. Rejects
 * with the error of the receiver's handler, or with one of those that ../README.md lists.
 */
export async function askPeer<B extends v.GenericSchema, A extends v.GenericSchema>(
  mesh: Pick<Mesh, 'request'>,
  message: Message<B, A>,
  { peer, body, signal, deadlineMs = message.deadlineMs }: Sending<B> & { readonly peer: PeerId },
): Promise<Infer<A>> {
  const options = { deadlineMs, ...(signal && { signal }) };
  const answer = await mesh.request(peer, message.method, body ?? null, options);
  return parseMessage(message.answer, answer, `the answer to ${message.method}`);
}

/**
 * Returns the fields of `value` that `schema` names. Throws message-invalid, which names `what` and
 * the first field that does not fit.
 */
export function parseMessage<S extends v.GenericSchema>(
  schema: S,
  value: unknown,
  what: string,
): Infer<S> {
  const result = v.safeParse(schema, value, { abortEarly: true });
  if (result.success) return result.output as Infer<S>;
  throw new SkeinError('message-invalid', malformedText(what, result.issues[0]));
}
