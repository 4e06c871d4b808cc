/** Receives the messages of other nodes: checks each, and hands it to its actor. */

import type * as v from 'valibot';
import type { Infer } from '../../lib/schema.ts';
import type { Mesh } from '../../mesh/types.ts';
import type { ActorSystem } from '../types.ts';
import { BYTES_MAX, type Message, parseMessage } from './message.ts';
import { type Handler, MessageActor } from './message-actor.ts';

export interface Inbox {
  /**
   * Calls `handler` for each request that comes from a role in `message.senders`, is within the
   * message's limits and fits its schema. Throws if the message has a handler already.
   */
  serve<B extends v.GenericSchema, A extends v.GenericSchema>(
    message: Message<B, A>,
    handler: Handler<Infer<B>, Infer<A>>,
  ): void;
}

/** Returns an inbox whose actors run in `actors`, and stop with that system. */
export function createInbox(mesh: Pick<Mesh, 'serve'>, actors: Pick<ActorSystem, 'spawn'>): Inbox {
  return {
    serve({ method, senders, body: schema, bytesMax = BYTES_MAX, concurrentMax }, handler) {
      // A slash separates the segments of an actor's path.
      const name = method.replaceAll('/', '.');
      const actor = new MessageActor(actors, { name, concurrentMax }, handler);
      // The mesh checks the role and the size. On a replica the mesh has a thread of its own, so
      // the requests that it refuses cost the main thread nothing.
      mesh.serve(
        method,
        async (body, from, signal) => actor.ask(parseMessage(schema, body, method), from, signal),
        { senders, bytesMax },
      );
    },
  };
}
