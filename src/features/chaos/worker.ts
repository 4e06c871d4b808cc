/** What chaos adds to a worker. */

import type { WorkerExtension } from '../../extension/feature.ts';
import { chaosAgentOf } from './wiring/agent.ts';
import { serveOwnStop } from './wiring/serve-stop.ts';

export const worker: WorkerExtension = {
  start(host) {
    serveOwnStop(host.core.inbox);
    return { agentsBeforePods: [chaosAgentOf(host)] };
  },
};
