/** Starts this node's usage history, and answers for it and for the actors. */

import { createDockerRuntime } from '../../../agents/node/pods/runtime/docker-runtime.ts';
import type { ActorSystem } from '../../actors/types.ts';
import type { InsightHandler } from '../../api/insight/types.ts';
import { serveMembers } from '../../diagnostics/history/ask-members.ts';
import { CounterReader } from '../../diagnostics/history/counter-reader.ts';
import { type HandlerComponents, pictureHandlers } from '../../diagnostics/history/handlers.ts';
import { NodeHistory } from '../../diagnostics/history/node-history.ts';
import { startSampler } from '../../diagnostics/history/sampler.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import type { ClusterCore } from '../cluster-core.ts';
import type { DataPaths } from '../disk/data-dir.ts';
import { readMembers } from '../members/members.ts';
import type { NodeConfig } from '../settings/settings.ts';
import type { StopList } from '../stop-list.ts';

type Components = Pick<HandlerComponents, 'client' | 'clock'> & {
  readonly core: Pick<ClusterCore, 'mesh' | 'store'>;
  readonly actors: Pick<ActorSystem, 'tree'>;
  readonly random: Random;
  readonly log: Logger;
  readonly paths: Pick<DataPaths, 'pods'>;
  readonly stops: StopList;
};

/** Returns the handlers for /skein/v1. */
export function startHistory(
  { core, client, actors, clock, random, log, paths, stops }: Components,
  { nodeName, dockerSocket, networkPolicy }: NodeConfig,
): Record<string, InsightHandler> {
  const runtime = createDockerRuntime({ socketPath: dockerSocket, clock, random });
  const history = new NodeHistory(nodeName);
  const stop = startSampler(
    { reader: new CounterReader({ runtime, clock }), history, clock, log },
    { nodeName, directory: paths.pods },
  );
  stops.add('usage history', async () => stop());
  const members = serveMembers(
    { mesh: core.mesh, members: () => readMembers(core.store) },
    {
      history: (question) => history.answer(clock.monotonicMs(), question),
      actors: () => actors.tree(),
    },
  );
  return pictureHandlers({ members, client, clock, networkPolicy });
}
