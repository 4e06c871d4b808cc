/** The command line. Each subcommand loads the modules that it needs when it runs. */

import type { Command } from 'commander';
import type { Feature } from '../extension/feature.ts';
import { emptyProgram } from './arguments.ts';
import { addBackupCommands } from './backup-commands.ts';
import { addCompletionCommands } from './completion/completion-command.ts';
import { applyHelp } from './help/apply-help.ts';
import { NODE_HELP } from './help/node-help.ts';
import { RECOVERY_HELP } from './help/recovery-help.ts';
import { TESTING_HELP } from './help/testing-help.ts';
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
import { addVersionCommand } from './version-command.ts';
import { addWhatIfCommand } from './what-if-command.ts';
import { addWhyCommands } from './why-commands.ts';
import { addWitnessCommands } from './witness-commands.ts';

/** Creates the program with all commands, flags and help. */
export async function createProgram(features: readonly Feature[]): Promise<Command> {
  const extensions = await Promise.all(features.flatMap((feature) => feature.commands?.() ?? []));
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
  addWhatIfCommand(program);
  for (const extension of extensions) extension.add(program);
  addSandboxCommands(program);
  addLabCommands(program);
  addVersionCommand(program);
  addCompletionCommands(program);
  const tables = [NODE_HELP, RECOVERY_HELP, TESTING_HELP, ...extensions.map(({ help }) => help)];
  applyHelp(program, Object.assign({}, ...tables));
  return program;
}
