/** `skein chaos`: the commands around chaos experiments. */

import type { Command } from 'commander';
import { localCommand, outputOption } from '../../../cli/arguments.ts';
import { withKubeconfig } from '../../../cli/cluster-access.ts';
import { addGameDayCommands } from './game-day/commands.ts';

/** Adds the commands to `program`. */
export function addChaosCommands(program: Command): void {
  const chaos = program.command('chaos').description('run game days, and end experiments');
  addGameDayCommands(chaos);
  const stop = localCommand(
    chaos,
    'stop',
    'end all faults, even without a quorum, and pause all experiments; exits with 1 if some faults may still be active',
  )
    .addOption(outputOption())
    .action(async (_flags, command: Command) => (await import('./chaos-stop.ts')).runStop(command));
  withKubeconfig(stop);
}
