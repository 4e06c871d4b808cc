/** The real inbox on a mesh of a test. */

import { createInbox, type Inbox } from '../../src/actors/messages/inbox.ts';
import { createActorSystem } from '../../src/actors/system.ts';
import { type Clock, systemClock } from '../../src/lib/clock.ts';
import { silentLogger as logger } from '../../src/lib/logger.ts';
import { seededRandom } from '../../src/lib/random.ts';
import type { Mesh } from '../../src/mesh/types.ts';

export function inboxOn(mesh: Pick<Mesh, 'serve'>, clock: Clock = systemClock): Inbox {
  const actors = createActorSystem({ clock, logger, random: seededRandom(1) }, { node: 'test' });
  return createInbox(mesh, actors);
}

/** Returns the components `mesh` and `inbox`. */
export function withInbox<M extends Pick<Mesh, 'serve'>>(mesh: M, clock?: Clock) {
  return { mesh, inbox: inboxOn(mesh, clock) };
}
