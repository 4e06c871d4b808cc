/** A hub that deploys to many clusters and watches them, and the sites that follow it. */

import type { Feature } from '../../extension/feature.ts';
import { addFleetCommands } from './cli/fleet-command.ts';
import { FLEET_KINDS } from './kinds/index.ts';

export const fleet: Feature = {
  name: 'fleet',
  needs: ['charts', 'backups', 'maintenance'],
  kinds: FLEET_KINDS,
  commands: addFleetCommands,
  replica: async () => (await import('./replica.ts')).replica,
  why: async () => (await import('./why/index.ts')).why,
  hasConsole: true,
};
