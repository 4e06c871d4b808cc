/**
 * On a replica, consensus has a thread of its own and must answer while the main thread is stuck.
 * So the actors that answer its messages run in a separate actor system.
 */

import { createInbox, type Inbox } from '../actors/messages/inbox.ts';
import { createActorSystem } from '../actors/system.ts';
import type { ConsensusComponents } from './consensus-options.ts';

type Components = Pick<ConsensusComponents, 'mesh' | 'clock' | 'random' | 'logger'>;

/** The inbox needs no stop: its actors hold no resources. */
export function createOwnInbox({ mesh, clock, random, logger }: Components): Inbox {
  return createInbox(mesh, createActorSystem({ clock, random, logger }, { node: mesh.self }));
}
