/** What a node starts of the diagnostics, in this order: the journal, then everything else. */

import type { Inbox } from '../actors/messages/inbox.ts';
import type { DiagnosticRoutes } from '../api/server/diagnostic-routes.ts';
import type { Consensus } from '../consensus/types.ts';
import type { ConsoleServer } from '../contracts/console-session.ts';
import type { Explain } from '../contracts/diagnostics.ts';
import type { Journal } from '../contracts/journal.ts';
import type { ControlRoutes } from '../control/server.ts';
import type { Clock } from '../lib/clock.ts';
import type { Random } from '../lib/random.ts';
import type { Mesh } from '../mesh/types.ts';
import type { AnswerComponents } from './answers.ts';
import type { MemberList } from './history/ask-members.ts';
import { viewHandlers } from './history/handlers.ts';
import { type OwnHistoryComponents, startOwnHistory } from './history/own-history.ts';
import { recordElections } from './journal/elections.ts';
import { SharedJournal } from './journal/shared-journal.ts';
import { checkForWorker, type WorkerCheck } from './outages.ts';
import { serveProxyProbes } from './outbound/serve.ts';
import { type OwnPathsComponents, serveOwnPaths } from './paths/own-paths.ts';
import { controlRoutes } from './routes/control-routes.ts';
import { mountApiRoutes } from './routes/mount.ts';
import type { ProberComponents } from './traffic/protocol.ts';
import { serveProbes } from './traffic/serve.ts';
import type { Answers } from './types.ts';
import { HEALTH_CHECKS, withVisibleHealth } from './visible-health.ts';
import type { WhyExtension } from './why/common/explainer.ts';

export { createJournalController } from './journal/journal-controller.ts';
export { accessOf } from './routes/access.ts';

type JournalComponents = {
  readonly mesh: Mesh;
  readonly inbox: Inbox;
  readonly consensus: Pick<Consensus, 'onLeadership'>;
  readonly members: MemberList;
  readonly clock: Clock;
  readonly random: Random;
};

export type DiagnosticsComponents = AnswerComponents &
  OwnHistoryComponents &
  OwnPathsComponents &
  ProberComponents & {
    readonly mesh: Mesh;
    readonly random: Random;
    /** Where the cluster's API answers. */
    servers(): readonly ConsoleServer[];
    /** Loads what the features add to `skein why`. */
    why(): Promise<readonly WhyExtension[]>;
  };

export type Diagnostics = {
  readonly apiRoutes: DiagnosticRoutes;
  readonly controlRoutes: ControlRoutes;
  /** `skein why` for a controller: from the objects that `mayRead` allows, without logs and probes. */
  readonly explain: Explain;
  /** For the alerts controller, and a site's summary. */
  readonly findings: Answers['findings'];
  readonly quorumFindings: Answers['quorumFindings'];
  /**
   * The data that `skein status --check` on a worker needs and that the worker cannot see itself.
   */
  checkForWorker(): Promise<WorkerCheck>;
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
  const { inbox, client, network, clock } = components;
  const { members, stop } = startOwnHistory(components, options);
  serveOwnPaths(components);
  serveProbes(inbox, components);
  serveProxyProbes(inbox);
  inbox.serve(HEALTH_CHECKS, () => withVisibleHealth(components.status()).health);
  const { networkPolicy } = network;
  const handlers = {
    ...viewHandlers({ members, client, clock, networkPolicy }),
    servers: async () => ({ servers: components.servers() }),
  };
  let loaded: Answers | undefined;
  const answers = async () => {
    if (loaded !== undefined) return loaded;
    const { createAnswers } = await import('./answers.ts');
    const features = await components.why();
    loaded ??= createAnswers(components, features);
    return loaded;
  };
  return {
    apiRoutes: mountApiRoutes({ answers, handlers }),
    controlRoutes: controlRoutes(answers),
    explain: async (object, mayRead) =>
      (await answers()).explain(
        object,
        { mayRead, mayReadLog: () => false, mayList: () => false },
        { probes: false },
      ),
    findings: async (signal, mayRead) => (await answers()).findings(signal, mayRead),
    quorumFindings: async () => (await answers()).quorumFindings(),
    checkForWorker: async () => checkForWorker(await answers()),
    stop,
  };
}
