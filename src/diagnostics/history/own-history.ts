/** The diagnostics that every node has, a worker too: its usage history and its actors. */

import type { ContainerRuntime } from '../../../agents/node/pods/ports.ts';
import type { Inbox } from '../../actors/messages/inbox.ts';
import type { ActorTree } from '../../contracts/views.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Mesh } from '../../mesh/types.ts';
import { type MemberList, type Members, serveMembers } from './ask-members.ts';
import { CounterReader } from './counter-reader.ts';
import { NodeHistory } from './node-history.ts';
import { startSampler } from './sampler.ts';

export type OwnHistoryComponents = {
  readonly mesh: Pick<Mesh, 'self' | 'request'>;
  readonly inbox: Inbox;
  readonly members: MemberList;
  readonly actors: { tree(): ActorTree };
  readonly runtime: Pick<ContainerRuntime, 'list' | 'inspect'>;
  readonly clock: Clock;
  readonly log: Logger;
};

/** Starts sampling the node, its pods and the file system of `directory`, and answering others. */
export function startOwnHistory(
  components: OwnHistoryComponents,
  options: { readonly nodeName: string; readonly directory: string },
): { readonly members: Members; readonly stop: () => void } {
  const { actors, runtime, clock, log } = components;
  const history = new NodeHistory(options.nodeName);
  const reader = new CounterReader({ runtime, clock });
  const members = serveMembers(components, {
    history: (question) => history.answer(clock.monotonicMs(), question),
    actors: () => actors.tree(),
  });
  return { members, stop: startSampler({ reader, history, clock, log }, options) };
}
