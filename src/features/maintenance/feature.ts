/** Upgrades of Skein and reboots of machines, one node at a time. */

import type { Feature } from '../../extension/feature.ts';
import { addUpgradeCommands } from './cli/commands.ts';

export const maintenance: Feature = {
  name: 'maintenance',
  kinds: {
    'upgradekeys.skein.io': async () => {
      const { UPGRADE_KEY_DEFINITION } = await import('./kinds/upgrades/definitions.ts');
      return { definition: () => UPGRADE_KEY_DEFINITION };
    },
    'upgrades.skein.io': async () => {
      const { UPGRADE_DEFINITION } = await import('./kinds/upgrades/definitions.ts');
      return { definition: () => UPGRADE_DEFINITION };
    },
    'rebootpolicies.skein.io': async () => {
      const { REBOOT_POLICY_DEFINITION } = await import('./kinds/reboots/definition.ts');
      return { definition: () => REBOOT_POLICY_DEFINITION };
    },
  },
  commands: addUpgradeCommands,
  replica: async () => (await import('./replica.ts')).replica,
  worker: async () => (await import('./worker.ts')).worker,
  witness: async () => (await import('./witness.ts')).witness,
};
