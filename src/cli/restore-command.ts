/** `skein restore <file>`, and the way in which a feature adds forms of the command without a file. */

import type { Command, Option } from 'commander';
import { SkeinError } from '../lib/errors.ts';
import { invariant } from '../lib/invariant.ts';
import type { Restored } from '../recovery/restore.ts';
import { SETTING_KEYS } from '../settings/settings.ts';
import { outputOption } from './arguments.ts';
import { describeDoubt } from './describe-recovery.ts';
import { say } from './output.ts';
import { readSecret } from './read-secret.ts';
import { loadConfig, type SettingFlags, withSettings } from './settings-flags.ts';

export type RestoreFlags = SettingFlags & {
  readonly passphraseFile?: string;
  readonly newAuthority?: boolean;
  readonly secretsKeyFile?: string;
  readonly output: string;
};

/** One way to call the command. */
export type RestoreForm = {
  /** The name of this form in error messages. */
  readonly title: string;
  /** The flags that this form accepts, besides --config and --output. */
  readonly takes: readonly string[];
  run(): Promise<void>;
};

export type RestoreExtension<Flags> = {
  /** Replaces the description of `skein restore`. */
  readonly description: string;
  readonly options: (command: Command) => void;
  /** The form of a call without a file. Throws config-invalid if the flags select none. */
  readonly formOf: (flags: Flags, command: Command) => RestoreForm;
};

/** The flags of every form that creates a node. */
export const NEW_NODE_FLAGS = ['newAuthority', ...SETTING_KEYS];

export function addRestoreCommand(program: Command): void {
  const command = program
    .command('restore [file]')
    .description('make this machine the first node of a new cluster, from a backup file')
    .option(
      '--passphrase-file <path>',
      'decrypt the keys in the backup with the first line of this file',
    )
    .option('--new-authority', 'create a new CA and keys although the backup has the old ones')
    .option(
      '--secrets-key-file <path>',
      'the old cluster key (skein secrets key), when the keys are not taken from the backup',
    )
    .addOption(outputOption());
  setAction(withSettings(command), () => {
    throw new SkeinError('config-invalid', 'name a backup file');
  });
}

/** Adds forms without a file to `skein restore`. Only one feature may do so. */
export function extendRestoreCommand<Flags extends RestoreFlags>(
  program: Command,
  { description, options: addOptions, formOf }: RestoreExtension<Flags>,
): void {
  const command = program.commands.find((one) => one.name() === 'restore');
  invariant(command !== undefined, 'the commands of the core are added first');
  // The help lists --output and the settings last.
  const options = command.options as Option[];
  const last = options.splice(options.findIndex(({ long }) => long === '--output'));
  addOptions(command.description(description));
  options.push(...last);
  setAction(command, formOf);
}

/** The node's configuration, from the settings among `flags`. */
export async function configOf(flags: RestoreFlags) {
  const keys: readonly string[] = ['config', ...SETTING_KEYS];
  const settings = Object.entries(flags).filter(([key]) => keys.includes(key));
  return (await loadConfig(Object.fromEntries(settings))).config;
}

/** Prints `result` or `text`, as --output says. */
export function printResult({ output }: RestoreFlags, result: object, text: string): void {
  say(output === 'json' ? JSON.stringify(result, null, 2) : text);
}

/** `more` has further lines about the backup's contents. */
export function describeRestored(
  path: string,
  restored: Restored,
  more: readonly string[] = [],
): string {
  const { header, clusterId, node, revision, objects, nodesLeftOut, podsLeftOut, podsLost } =
    restored;
  return [
    `${node} is the first node of the new cluster ${clusterId}, from ${path}`,
    `revision  ${revision} (the backup had ${header.revision}, of ${header.time})`,
    `objects   ${objects}`,
    ...(nodesLeftOut.length === 0
      ? []
      : [
          `left out  nodes ${nodesLeftOut.join(', ')} and ${podsLeftOut} pods that were bound to them`,
        ]),
    ...(podsLost.length === 0
      ? []
      : [`lost      pods that nothing owns, and nobody makes anew: ${podsLost.join(', ')}`]),
    ...describeDoubt(restored),
    ...more,
    restored.keysKept
      ? 'keys      those of the old cluster: kubeconfigs and tokens stay good'
      : 'keys      new ones: kubeconfigs and service account tokens of the old cluster are void',
    'next: skein up with the same settings; then skein token create, and skein join on further machines',
  ].join('\n');
}

function setAction<Flags extends RestoreFlags>(
  command: Command,
  formOf: RestoreExtension<Flags>['formOf'],
): void {
  command.action(async (path: string | undefined, flags: Flags) => {
    const { title, takes, run } =
      path === undefined ? formOf(flags, command) : fileForm(path, flags);
    const others = new Set(Object.keys(flags)).difference(new Set([...takes, 'config', 'output']));
    const stray = command.options.find((option) => others.has(option.attributeName()));
    if (stray) throw new SkeinError('config-invalid', `${stray.long} does not go with ${title}`);
    await run();
  });
}

function fileForm(path: string, flags: RestoreFlags): RestoreForm {
  const takes = ['passphraseFile', 'secretsKeyFile', ...NEW_NODE_FLAGS];
  return { title: 'a backup file', takes, run: () => restoreFile(path, flags) };
}

async function restoreFile(path: string, flags: RestoreFlags): Promise<void> {
  const { passphraseFile, newAuthority = false, secretsKeyFile } = flags;
  const { restoreBackup } = await import('../recovery/restore.ts');
  const config = await configOf(flags);
  const passphrase = passphraseFile && (await readSecret(passphraseFile));
  const secretsKey = secretsKeyFile && (await readSecret(secretsKeyFile));
  const restored = await restoreBackup(path, {
    config,
    newAuthority,
    ...(passphrase ? { passphrase: passphrase.text, misreadings: passphrase.misreadings } : {}),
    ...(secretsKey ? { secretsKey: secretsKey.text } : {}),
  });
  printResult(flags, restored, describeRestored(path, restored));
}
