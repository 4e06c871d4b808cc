/** The flags of `skein restore` for a repository, and which form of the command they select. */

import { type Command, InvalidArgumentError } from 'commander';
import { withKubeconfig } from '../../../cli/cluster-access.ts';
import {
  extendRestoreCommand,
  NEW_NODE_FLAGS,
  type RestoreForm,
} from '../../../cli/restore-command.ts';
import { SkeinError } from '../../../lib/errors.ts';
import type { RepositoryFlags } from './restore-forms.ts';

const RUN_FLAGS = ['schedule', 'run', 'storageClass'];
const CLUSTER_FLAGS = ['dataDir', 'kubeconfig', 'context'];
const FORMS = {
  list: {
    title: '--list',
    takes: ['list', 'repository', 'credentials', 'schedule', ...CLUSTER_FLAGS],
  },
  namespace: {
    title: '--namespace',
    takes: ['namespace', 'claim', 'as', 'keepExisting', ...CLUSTER_FLAGS, ...RUN_FLAGS],
  },
  site: {
    title: '--repository',
    takes: ['repository', 'credentials', 'nodes', 'keepSuspended', ...RUN_FLAGS, ...NEW_NODE_FLAGS],
  },
};

/** Adds the forms `--list`, `--namespace` and `--repository` to the core's `skein restore`. */
export function addRestoreForms(program: Command): void {
  extendRestoreCommand(program, {
    description:
      'make this machine the first node of a new cluster, from a backup file or a repository; or restore a namespace or claim into the running cluster',
    options: addOptions,
    formOf(flags: RepositoryFlags, command: Command): RestoreForm {
      const name = selectedForm(flags);
      const run = async () =>
        (await import('./restore-forms.ts')).RESTORE_FORMS[name](flags, command);
      return { ...FORMS[name], run };
    },
  });
}

function addOptions(command: Command): void {
  command
    .option(
      '--repository <url>',
      'rebuild a whole cluster, with volumes and images, from the repository of a BackupSchedule',
    )
    .option(
      '--credentials <directory>',
      "a directory with one file for each key of the repository's Secret, such as RESTIC_PASSWORD",
    )
    .option(
      '--nodes <count>',
      'with --repository: how many nodes must be Ready before the volumes are restored (default: 1)',
      nodeCount,
    )
    .option(
      '--keep-suspended',
      'with --repository: leave the restored BackupSchedules suspended, as for a rehearsal',
    )
    .option('--list', 'only list the runs of --repository, or of the running cluster')
    .option('--run <name>', 'the name or id of a run (default: the newest complete one)')
    .option('--schedule <name>', 'use the runs of this BackupSchedule')
    .option(
      '--storage-class <old=new>',
      'restore claims of the old StorageClass with the new one; repeatable',
      addClass,
    )
    .option('-n, --namespace <name>', 'restore this namespace into the running cluster')
    .option('--claim <name>', 'restore only this claim of the namespace')
    .option(
      '--as <name>',
      'a new name for the restored claim, or without --claim for the restored namespace',
    )
    .option(
      '--keep-existing',
      'restore into an existing namespace, and add only the objects that it lacks',
    );
  withKubeconfig(command);
}

function selectedForm(flags: RepositoryFlags): keyof typeof FORMS {
  if (flags.list) return 'list';
  if (flags.namespace !== undefined) return 'namespace';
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
