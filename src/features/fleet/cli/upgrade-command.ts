/** The flags of `skein fleet upgrade`. */

import { type Command, Option } from 'commander';
import { localCommand, seconds } from '../../../cli/arguments.ts';
import { addRolloutFlags } from './rollout-flags.ts';

const HELP = `
Give one package for each architecture. The hub and each site must trust its key ("skein upgrade keys").
A failure stops the roll-out and undoes nothing; only the failed node rolls back by itself.
A site is ready once its nodes have the version. --wait names the sites whose witness was left out.`;

/** Adds the command to `fleet`. */
export function addUpgradeCommand(fleet: Command): void {
  const about = 'at the hub: install a signed Debian package or rpm of Skein at sites, in waves';
  const undo = new Option('--undo', 'return the sites to the versions that they had before');
  addRolloutFlags(localCommand(fleet, 'upgrade [package...]', about))
    .option('--name <bundle>', 'the name of the Bundle', 'skein')
    .option(
      '--undo-time <duration>',
      'how long --undo stays possible at a site (default: 24h)',
      seconds,
    )
    .option('--stable <duration>', 'how long each node has to stay healthy (default: 30s)', seconds)
    .option(
      '--health-timeout <duration>',
      'how long each node may take to become healthy (default: 5m)',
      seconds,
    )
    .option('--allow-downgrade', 'install the package even on nodes that run a newer version')
    .addOption(undo.conflicts(['to', 'undoTime', 'stable', 'healthTimeout', 'allowDowngrade']))
    .addHelpText('after', HELP)
    .action(async (paths: string[], _flags: unknown, command: Command) =>
      (await import('./upgrade-sites.ts')).upgradeSites(command, paths),
    );
}
