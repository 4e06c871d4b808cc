/** The flags of the commands that start a roll-out. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { oneOf, seconds } from '../../../cli/arguments.ts';
import { withKubeconfig } from '../../../cli/cluster-access.ts';
import type { RolloutPolicy } from '../kinds/bundle.ts';

export type WaitFlags = { readonly wait?: boolean; readonly timeout?: number };

export type RolloutFlags = WaitFlags & {
  readonly to?: readonly string[];
  readonly wave?: readonly string[];
  readonly soak?: number;
  readonly deadline?: number;
  readonly tolerate?: RolloutPolicy['toleratedFailures'];
  readonly onFailure?: 'undo' | 'stop';
  readonly retry?: boolean;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
};

/** The parser of a flag that may be repeated. */
export const repeated = (text: string, earlier: string[] = []): string[] => [...earlier, text];

/**
 * Adds the roll-out flags to a command that `localCommand` has created, and returns the command.
 */
export function addRolloutFlags(command: Command): Command {
  command
    .option('--to <selector>', 'the labels of the sites, such as region=north, or "all"', repeated)
    .option(
      '--wave <sites>',
      'one wave: 5, 10%, ring=test or ring=test:5; may be repeated (default: 1, 10%, 50%)',
      repeated,
    )
    .option('--soak <duration>', 'how long the sites of a wave have to stay ready', seconds)
    .option('--deadline <duration>', 'how long a site may take to become ready', seconds)
    .option('--tolerate <sites>', 'how many sites may fail, such as 2 or 10%', share)
    .option(
      '--on-failure <action>',
      'what to do if the roll-out fails: undo returns the sites to the last good revision, stop leaves them as they are',
      oneOf('undo', 'stop'),
    )
    .option('--retry', 'roll out an unchanged revision again')
    .option('--yes', 'confirm that sites lose the Bundle, or most of its objects or values')
    .addOption(
      new Option('--dry-run', 'check and show the change, but write nothing').conflicts('wait'),
    );
  return withKubeconfig(addWaitFlags(command));
}

/** Adds `--wait` and `--timeout`, and returns the command. */
export function addWaitFlags(command: Command): Command {
  const timeout = new Option(
    '--timeout <duration>',
    'like --wait, with this time limit (default: 1h)',
  );
  return command
    .option('--wait', 'show the progress, and exit with 1 if the roll-out or a site fails')
    .addOption(timeout.argParser(seconds).implies({ wait: true }));
}

function share(text: string): number | string {
  if (/^\d+$/.test(text)) return Number(text);
  if (/^(100|[1-9]?\d)%$/.test(text)) return text;
  throw new InvalidArgumentError('Expected a count such as 2, or a percentage up to 100%.');
}
