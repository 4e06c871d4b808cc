/** What a node starts of the diagnostics, in this order: the journal, then everything else. */

import type { ContainerRuntime } from '../../agents/node/pods/ports.ts';
import type { DiagnosticRoutes } from '../api/server/diagnostic-routes.ts';
import type { Consensus } from '../consensus/types.ts';
import type { Journal } from '../contracts/journal.ts';
import type { ActorTree } from '../contracts/views.ts';
import type { ControlRoutes } from '../control/server.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import type { Mesh } from '../mesh/types.ts';
import type { AnswerComponents } from './answers.ts';
import { type MemberList, serveMembers } from './history/ask-members.ts';
import { CounterReader } from './history/counter-reader.ts';
import { viewHandlers } from './history/handlers.ts';
import { NodeHistory } from './history/node-history.ts';
import { startSampler } from './history/sampler.ts';
import { recordElections } from './journal/elections.ts';
import { SharedJournal } from './journal/shared-journal.ts';
import { controlRoutes } from './routes/control-routes.ts';
import { mountApiRoutes } from './routes/mount.ts';
import type { Answers } from './types.ts';

export { createJournalController } from './journal/journal-controller.ts';

type JournalComponents = {
  readonly mesh: Mesh;
  readonly consensus: Pick<Consensus, 'onLeadership'>;
  readonly members: MemberList;
  readonly clock: Clock;
  readonly random: Random;
};

export type DiagnosticsComponents = AnswerComponents & {
  readonly mesh: Mesh;
  readonly members: MemberList;
  readonly actors: { tree(): ActorTree };
  readonly runtime: Pick<ContainerRuntime, 'list' | 'inspect'>;
  readonly log: Logger;
};

export type Diagnostics = {
  readonly apiRoutes: DiagnosticRoutes;
  readonly controlRoutes: ControlRoutes;
  stop(): void;
};

/** Starts this node's copy of the journal, and records the node's elections in it. */
export function startJournal(
  components: JournalComponents,
  nodeName: string,
): { readonly journal: Journal; stop(): void } {
  const { consensus, members } = components;
  const journal = new SharedJournal(components);
  const nameOf = (peer: string) => members().find((one) => one.peer === peer)?.node ?? peer;
  const endElections = recordElections({ consensus, journal, nameOf }, nodeName);
  return {
    journal,
    stop() {
      endElections();
      journal.stop();
    },
  };
}

/**
 * Starts sampling the usage of the node, of its pods and of the file system of `directory`, and
 * returns the routes to mount.
 */
export function startDiagnostics(
  components: DiagnosticsComponents,
  options: { readonly nodeName: string; readonly directory: string },
): Diagnostics {
  const { client, actors, runtime, network, clock, log } = components;
  const history = new NodeHistory(options.nodeName);
  const reader = new CounterReader({ runtime, clock });
  const members = serveMembers(components, {
    history: (question) => history.answer(clock.monotonicMs(), question),
    actors: () => actors.tree(),
  });
  const { networkPolicy } = network;
  const handlers = viewHandlers({ members, client, clock, networkPolicy });
  let loaded: Answers | undefined;
  const answers = async () => {
    const { createAnswers } = await import('./answers.ts');
    loaded ??= createAnswers(components);
    return loaded;
  };
  return {
    apiRoutes: mountApiRoutes({ answers, handlers }),
    controlRoutes: controlRoutes(answers),
    stop: startSampler({ reader, history, clock, log }, options),
  };
}
