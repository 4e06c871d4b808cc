/** The commands of the feature `maintenance`, and their help. */

import { GROUPS, type HelpTable } from '../../../extension/command-help.ts';
import type { CommandsExtension } from '../../../extension/feature.ts';
import { addMaintenanceCommands } from './commands.ts';

const HELP: HelpTable = {
  upgrade: {
    summary: 'install a release on all nodes, one at a time',
    group: GROUPS.cluster,
    examples: {
      "With the new release's program, see which release notes apply": 'sudo skein upgrade --check',
      'On a replica, install a signed package': 'sudo skein upgrade skein_amd64.deb',
      'Return to the versions from before': 'skein upgrade --undo',
    },
  },
  'upgrade status': {
    summary: 'show the state of the upgrade on each node',
    examples: { 'Watch from another machine': 'skein upgrade status --context shop' },
  },
  'upgrade keys': {
    summary: 'manage the keys that may sign packages',
  },
  'upgrade keys add': {
    summary: 'trust a signing key',
    examples: { 'Trust an Ed25519 public key': 'skein upgrade keys add signing.pub' },
  },
  'upgrade keys list': {
    summary: 'list the trusted keys',
    examples: { 'See their names and fingerprints': 'skein upgrade keys list' },
  },
  'upgrade keys remove': {
    summary: 'stop trusting a signing key',
    argumentNames: ['upgradekeys.skein.io'],
    examples: { 'Remove a key by its fingerprint': 'skein upgrade keys remove "$FINGERPRINT"' },
  },
  'witness trust': {
    summary: 'on a witness: let its clusters upgrade it',
    examples: {
      'Accept the packages that a key has signed': 'sudo skein witness trust signing.pub',
    },
  },
};

export const commands: CommandsExtension = { add: addMaintenanceCommands, help: HELP };
