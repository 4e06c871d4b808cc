/** What backups add to a worker: it runs hooks, sends its volumes and fills them. */

import type { WorkerExtension } from '../../extension/feature.ts';
import { startBackups } from './wiring/backup-ports.ts';
import { serveRestorer } from './wiring/restorers.ts';

export const worker: WorkerExtension = {
  start(host) {
    serveRestorer(host);
    return { agents: [startBackups(host)] };
  },
};
