/** `skein fleet apply`, `diff`, `pause`, `resume` and `undo`. Their code is loaded when one runs. */

import type { Command } from 'commander';
import { localCommand, outputOption } from '../../../cli/arguments.ts';
import { clusterCommand } from '../../../cli/node-access.ts';
import { addImageFlags } from './image-flags.ts';
import { addRolloutFlags, addWaitFlags, repeated } from './rollout-flags.ts';

const HELP = `
A file fleet.yaml in the folder may hold the selector, the values and the waves; flags override it.
The selector, the namespace and the settings of the roll-out stay as they are unless you give them.`;

const DIFF_HELP = `
It takes the flags of apply, and writes nothing. It exits with 0 if nothing would change, with 1 if
something would, and with 2 after an error or if it cannot tell for some site.`;
const DIFF_EXIT_CODES = { same: 0, different: 1, unknown: 2 };

/** Adds the commands to `fleet`. */
export function addRolloutCommands(fleet: Command): void {
  const apply = addApplyFlags(
    localCommand(
      fleet,
      'apply <path>',
      'at a hub: roll out manifests, a kustomization or a chart to sites',
    ),
  );
  apply
    .addHelpText('after', HELP)
    .action(async (path: string) => (await import('./apply-folder.ts')).applyFolder(apply, path));

  const diff = addApplyFlags(
    localCommand(fleet, 'diff <path>', 'at a hub: show what apply would change at each site'),
  );
  diff
    .option('--at <site>', 'show only this site; may be repeated', repeated)
    .addOption(outputOption())
    .addHelpText('after', DIFF_HELP)
    // Commander exits with 1 for a wrong flag, but for this command 1 means "there are changes".
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : DIFF_EXIT_CODES.unknown))
    .action(async (path: string) => {
      process.exitCode = DIFF_EXIT_CODES.unknown;
      const { diffFolder } = await import('./diff-folder.ts');
      process.exitCode = DIFF_EXIT_CODES[await diffFolder(diff, path)];
    });

  const load = () => import('./steer-rollout.ts');
  const steering = (verb: string, about: string) =>
    clusterCommand(fleet, `${verb} <bundle>`, `at a hub: ${about}`);
  const pause = steering('pause', 'pause a roll-out, so that it reaches no further site');
  pause.action(async (name: string) => (await load()).setPaused(pause, name, true));
  const resume = addWaitFlags(steering('resume', 'go on with a paused roll-out'));
  resume.action(async (name: string) => (await load()).setPaused(resume, name, false));
  const undo = addWaitFlags(steering('undo', 'return all sites to the previous good revision'));
  undo.option(
    '--yes',
    'do not ask for confirmation if sites run a later revision than the hub knows, as after a restore',
  );
  undo.action(async (name: string) => (await load()).undoRollout(undo, name));
}

function addApplyFlags(command: Command): Command {
  command
    .option('--name <name>', "the Bundle's name (default: the folder's name)")
    .option(
      '-n, --namespace <name>',
      'the namespace for the chart, and for objects that specify none',
    )
    .option(
      '--release-name <name>',
      "the name of the chart's Helm release; set it to keep the release when a Bundle is renamed",
    )
    .option(
      '--values <file>',
      'values for all sites, or with @berlin:file for one; may be repeated',
      repeated,
    )
    .option(
      '--set <key=value>',
      'one value; for some sites region=north:key=value, for one @berlin:key=value; may be repeated',
      repeated,
    );
  return addImageFlags(addRolloutFlags(command));
}
