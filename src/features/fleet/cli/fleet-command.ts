/** `skein fleet`: many clusters under one hub. */

import type { Command } from 'commander';
import { addAccessCommand } from './access-command.ts';
import { addHoldCommands } from './hold-commands.ts';
import { addJoinCommands } from './join-command.ts';
import { addKubeconfigCommand } from './kubeconfig-command.ts';
import { addRolloutCommands } from './rollout-commands.ts';
import { addRotateCommands } from './rotate-command.ts';
import { addSiteCommands } from './site-commands.ts';
import { addStatusCommand } from './status-command.ts';
import { addTokenCommand } from './token-command.ts';
import { addUpgradeCommand } from './upgrade-command.ts';

export function addFleetCommands(program: Command): void {
  const fleet = program.command('fleet').description('manage many clusters from one hub');
  addTokenCommand(fleet);
  addJoinCommands(fleet);
  addSiteCommands(fleet);
  addRotateCommands(fleet);
  addKubeconfigCommand(fleet);
  addAccessCommand(fleet);
  addStatusCommand(fleet);
  addRolloutCommands(fleet);
  addHoldCommands(fleet);
  addUpgradeCommand(fleet);
}
