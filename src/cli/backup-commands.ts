/** `skein backup create` and `skein restore`. */

import type { Command } from 'commander';
import { controlSocketPath, streamControl } from '../control/client.ts';
import { SkeinError } from '../lib/errors.ts';
import type { BackupSummary } from '../recovery/backup-file.ts';
import { localCommand, outputOption } from './arguments.ts';
import { deferSignals } from './defer-signals.ts';
import { humanBytes, pasteable, say, sayAside } from './output.ts';
import { readSecret } from './read-secret.ts';
import { addRestoreCommand } from './restore-command.ts';

/**
 * Deadline for the first byte: the node waits for a leader, and derives a key from the passphrase.
 */
const BEGIN_DEADLINE_MS = 30_000;
/**
 * Printed after an unknown subcommand. Releases up to 0.5.0 used `skein backup <file>`, so the
 * unknown word may be meant as a file name.
 */
const CREATE_HINT = 'To write a backup to a file: skein backup create <file>\n';

export function addBackupCommands(program: Command): void {
  addBackup(program);
  addRestoreCommand(program);
}

type BackupFlags = {
  readonly dataDir: string;
  readonly passphraseFile?: string;
  readonly withoutKeys?: boolean;
  readonly local?: boolean;
  readonly output: string;
};

function addBackup(program: Command): void {
  const backup = program.command('backup').description('back up the cluster');
  backup.configureOutput({
    outputError(text, write) {
      write(text);
      if (text.includes('unknown command')) write(pasteable(CREATE_HINT));
    },
  });
  localCommand(
    backup,
    'create <file>',
    'write all objects of the running cluster, at one revision, to a file (- for standard output); works on any replica',
  )
    .option(
      '--passphrase-file <path>',
      "include the cluster's keys, encrypted with the first line of this file",
    )
    .option(
      '--without-keys',
      'leave the keys out; a restore then creates a new CA, and needs the cluster key (skein secrets key) for Secrets',
    )
    .option(
      '--local',
      "back up this node's copy, which may be stale; for a cluster without a quorum",
    )
    .addOption(outputOption())
    .addHelpText('after', '\nskein verify <file> checks a backup, skein restore <file> uses it.')
    .action(async (path: string, flags: BackupFlags) => {
      const { passBackup, refuseExisting, verifyBackup, writeBackupFile } = await import(
        '../recovery/backup-file.ts'
      );
      const { passphraseFile, withoutKeys = false, local = false, dataDir } = flags;
      if ((passphraseFile === undefined) === !withoutKeys) {
        throw new SkeinError(
          'config-invalid',
          'the keys of the cluster (its authority, its Secrets): include them with --passphrase-file <path>, or leave them out with --without-keys',
        );
      }
      const aside = path === '-';
      if (!aside) await refuseExisting(path);
      const passphrase = passphraseFile && (await readSecret(passphraseFile));
      if (passphrase && !passphrase.isTypeable) {
        sayAside(
          `warning: ${passphraseFile} is neither UTF-8 nor UTF-16; keep a copy of the file, since its text may not open the backup`,
        );
      }
      const begin = (signal?: AbortSignal) =>
        streamControl(controlSocketPath(dataDir), {
          method: 'POST',
          path: '/backup',
          body: { local, ...(passphrase ? { passphrase: passphrase.text } : {}) },
          deadlineMs: BEGIN_DEADLINE_MS,
          signal,
        });
      const summary = aside
        ? await passBackup(await begin(), { write: toStandardOutput }, 'the backup')
        : await deferSignals(async (signal) => writeBackupFile(await begin(signal), path));
      if (!aside) await verifyBackup(path);
      const tell = aside ? sayAside : say;
      tell(
        flags.output === 'json' ? JSON.stringify(summary, null, 2) : describeBackup(path, summary),
      );
    });
}

/** `skein verify <file>`. */
export async function verifyBackupFile(path: string, output: string): Promise<void> {
  const { verifyBackup } = await import('../recovery/backup-file.ts');
  const report = await verifyBackup(path);
  if (output === 'json') return say(JSON.stringify(report, null, 2));
  const { sealed: encrypted } = report.content;
  say(describeBackup(path, report));
  say(
    `intact: every byte is as it was written${encrypted > 0 ? `; ${encrypted} objects are encrypted` : ''}`,
  );
}

function toStandardOutput(chunk: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(chunk, (error) => (error ? reject(error) : resolve()));
  });
}

function describeBackup(path: string, { header, bytes, sha256 }: BackupSummary): string {
  const { clusterKey, keys } = header;
  const needed = keys
    ? 'to restore it: this file and its passphrase'
    : clusterKey === null
      ? 'to restore it: this file; the cluster gets new keys'
      : `to restore it: this file and cluster key ${clusterKey} (skein secrets key prints it; keep it elsewhere)`;
  return [
    `file      ${path === '-' ? 'standard output' : path}, ${humanBytes(bytes)}`,
    `sha256    ${sha256}`,
    `cluster   ${header.clusterId}: ${[...header.members].sort().join(', ')}`,
    `revision  ${header.revision}, ${header.objects} objects, at ${header.time}`,
    header.linearizable
      ? `asked     ${header.node}, which had everything that was acknowledged by then`
      : `asked     ${header.node}, WITHOUT a quorum: there may have been newer writes`,
    needed,
  ].join('\n');
}
