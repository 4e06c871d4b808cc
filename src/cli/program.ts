/**
 * The command line. Each subcommand loads only the modules it needs: `skein status` must not load a
 * node.
 */

import { Command } from 'commander';
import { addScheduledBackupCommands } from '../features/backups/cli/backup-commands.ts';
import { addChaosCommands } from '../features/chaos/cli/chaos-commands.ts';
import { addFleetCommands } from '../features/fleet/cli/fleet-command.ts';
import { addUpgradeCommands } from '../features/maintenance/cli/commands.ts';
import { addVolumeCommands } from '../features/volumes/cli/volume-commands.ts';
import { VERSION } from '../lib/version.ts';
import { addBackupCommands } from './backup-commands.ts';
import { addImageCommands } from './image-commands.ts';
import { addLabCommands } from './lab.ts';
import { addMachineCommands } from './machine-commands.ts';
import { addNetworkCommands } from './network-commands.ts';
import { addNodeCommands } from './node-commands.ts';
import { addRecoveryCommands } from './recovery-commands.ts';
import { addRotateCommand } from './rotate-command.ts';
import { addSecretsCommands } from './secrets-commands.ts';
import { addSnapshotCommands } from './snapshot-commands.ts';
import { addUiCommand } from './ui-command.ts';
import { addWhyCommands } from './why-commands.ts';
import { addWitnessCommands } from './witness-commands.ts';

/** Creates the program with all commands, flags and help. */
export function createProgram(): Command {
  const program = new Command('skein')
    .description(
      'A container control plane without a dedicated master, compatible with Kubernetes.',
    )
    .version(VERSION)
    .showHelpAfterError('(run with --help for the options)')
    .enablePositionalOptions();
  addNodeCommands(program);
  addWitnessCommands(program);
  addMachineCommands(program);
  addImageCommands(program);
  addVolumeCommands(program);
  addBackupCommands(program);
  addScheduledBackupCommands(program);
  addSnapshotCommands(program);
  addRecoveryCommands(program);
  addNetworkCommands(program);
  addSecretsCommands(program);
  addRotateCommand(program);
  addUpgradeCommands(program);
  addFleetCommands(program);
  addUiCommand(program);
  addWhyCommands(program);
  addChaosCommands(program);
  addLabCommands(program);
  return program;
}
