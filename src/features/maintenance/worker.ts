/** What upgrades and reboots add to a worker. */

import type { WorkerExtension } from '../../extension/feature.ts';
import { serveMaintenance } from './wiring/node-orders.ts';

export const worker: WorkerExtension = {
  start: serveMaintenance,
};
