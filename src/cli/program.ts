/** The command line. Each subcommand loads the modules that it needs when it runs. */

import type { Command } from 'commander';
import type { Feature } from '../extension/feature.ts';
import { emptyProgram } from './arguments.ts';
import { addBackupCommands } from './backup-commands.ts';
import { addImageCommands } from './image-commands.ts';
import { addLabCommands } from './lab.ts';
import { addMachineCommands } from './machine-commands.ts';
import { addNetworkCommands } from './network-commands.ts';
import { addNodeCommands } from './node-commands.ts';
import { addRecoveryCommands } from './recovery-commands.ts';
import { addRotateCommand } from './rotate-command.ts';
import { addSandboxCommands } from './sandbox-commands.ts';
import { addSecretsCommands } from './secrets-commands.ts';
import { addSnapshotCommands } from './snapshot-commands.ts';
import { addUiCommand } from './ui-command.ts';
import { addWhyCommands } from './why-commands.ts';
import { addWitnessCommands } from './witness-commands.ts';

/** Creates the program with all commands, flags and help. */
export function createProgram(features: readonly Feature[]): Command {
  const program = emptyProgram();
  addNodeCommands(program, features);
  addWitnessCommands(program);
  addMachineCommands(program);
  addImageCommands(program);
  addBackupCommands(program);
  addSnapshotCommands(program);
  addRecoveryCommands(program);
  addNetworkCommands(program);
  addSecretsCommands(program);
  addRotateCommand(program);
  addUiCommand(program);
  addWhyCommands(program);
  for (const feature of features) feature.commands?.(program);
  addSandboxCommands(program);
  addLabCommands(program);
  return program;
}
