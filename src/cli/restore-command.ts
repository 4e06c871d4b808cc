/** The flags of `skein restore`, and which of its forms they select. */

import { type Command, InvalidArgumentError } from 'commander';
import type { RestoreFlags } from '../features/backups/cli/restore-forms.ts';
import { SkeinError } from '../lib/errors.ts';
import { SETTING_KEYS } from '../settings/settings.ts';
import { oneOf } from './arguments.ts';
import { withSettings } from './settings-flags.ts';

const OF_A_NODE = ['newAuthority', ...SETTING_KEYS];
const OF_A_RUN = ['schedule', 'run', 'storageClass'];
/** How each form is called in messages, and its flags. */
const FORMS = {
  file: ['a backup file', ['passphraseFile', 'secretsKeyFile', ...OF_A_NODE]],
  list: ['--list', ['list', 'repository', 'credentials', 'schedule', 'dataDir']],
  part: ['--namespace', ['namespace', 'claim', 'as', 'keepExisting', 'dataDir', ...OF_A_RUN]],
  site: [
    '--repository',
    ['repository', 'credentials', 'nodes', 'keepSuspended', ...OF_A_RUN, ...OF_A_NODE],
  ],
} as const;

/** Adds the command to `program`. */
export function addRestoreCommand(program: Command): void {
  const command = program
    .command('restore [file]')
    .description(
      'make this machine the first node of a new cluster, from a backup file or a repository; or restore a namespace or claim into the running cluster',
    )
    .option(
      '--passphrase-file <path>',
      'decrypt the keys in the backup with the first line of this file',
    )
    .option('--new-authority', 'create a new CA and keys although the backup has the old ones')
    .option(
      '--secrets-key-file <path>',
      'the old cluster key (skein secrets key), when the keys are not taken from the backup',
    )
    .option(
      '--repository <url>',
      "rebuild a site, with volumes and images, from a schedule's repository",
    )
    .option('--credentials <directory>', "a file for each key of the repository's Secret")
    .option(
      '--nodes <count>',
      "place a site's volumes once so many nodes are Ready (default: 1)",
      nodeCount,
    )
    .option('--keep-suspended', "do not resume a site's BackupSchedules; for a rehearsal")
    .option('--list', 'only list the runs of --repository, or of the running cluster')
    .option('--run <name>', 'the name or id of a run (default: the newest complete one)')
    .option('--schedule <name>', 'use the runs of this BackupSchedule')
    .option('--storage-class <old=new>', 'give claims another class; repeatable', addClass)
    .option('-n, --namespace <name>', 'restore this namespace into the running cluster')
    .option('--claim <name>', 'restore only this claim of the namespace')
    .option('--as <name>', 'another name for the claim, or else for the namespace')
    .option('--keep-existing', 'add what an existing namespace lacks')
    .option('-o, --output <format>', 'text or json', oneOf('text', 'json'), 'text');
  withSettings(command).action(async (path: string | undefined, flags: RestoreFlags) => {
    const form = formOf(path, flags);
    const [title, allowed] = FORMS[form];
    const others = new Set(Object.keys(flags)).difference(
      new Set([...allowed, 'config', 'output']),
    );
    const stray = command.options.find((option) => others.has(option.attributeName()));
    if (stray) throw new SkeinError('config-invalid', `${stray.long} does not go with ${title}`);
    const { RESTORE_FORMS } = await import('../features/backups/cli/restore-forms.ts');
    await RESTORE_FORMS[form](flags, path ?? '');
  });
}

function formOf(path: string | undefined, flags: RestoreFlags): keyof typeof FORMS {
  if (path !== undefined) return 'file';
  if (flags.list) return 'list';
  if (flags.namespace !== undefined) return 'part';
  if (flags.repository !== undefined) return 'site';
  throw new SkeinError(
    'config-invalid',
    'name a backup file, a site (--repository), or a namespace (--namespace, perhaps with --claim)',
  );
}

function nodeCount(text: string): number {
  if (!/^[1-9]\d{0,3}$/.test(text))
    throw new InvalidArgumentError('Expected a number from 1 to 9999.');
  return Number(text);
}

function addClass(text: string, before: Readonly<Record<string, string>> = {}) {
  const [, former, next] = /^([^=]+)=([^=]+)$/.exec(text) ?? [];
  if (!former || !next)
    throw new InvalidArgumentError('Expected two names, as in replicated=local.');
  return { ...before, [former]: next };
}
