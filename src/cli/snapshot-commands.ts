/** `skein snapshot`: the snapshots of the cluster's state on this node. */

import { readFile } from 'node:fs/promises';
import type { Command } from 'commander';
import { callControl, controlSocketPath, readControl } from '../control/client.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { localCommand, outputOption } from './arguments.ts';
import { formatTable, humanBytes, say, sayAside } from './output.ts';
import { loadConfig } from './settings-flags.ts';

type Flags = { readonly dataDir: string; readonly output: string };

const SAVE_DEADLINE_MS = 30 * 60_000;

export function addSnapshotCommands(program: Command): void {
  const snapshot = program
    .command('snapshot')
    .description("list and take snapshots of the cluster's state");
  localCommand(
    snapshot,
    'list [folder]',
    "list and verify this node's snapshots of the cluster's state, also while the node is stopped",
  )
    .addOption(outputOption())
    .action(async (folder: string | undefined, flags: Flags) => list(folder, flags));
  localCommand(snapshot, 'save', 'take a snapshot on this replica now, and print its path').action(
    async ({ dataDir }: Flags) => {
      const request = { method: 'POST', path: '/snapshots', deadlineMs: SAVE_DEADLINE_MS } as const;
      say((await callControl<{ path: string }>(controlSocketPath(dataDir), request)).path);
    },
  );
}

/**
 * Returns the snapshot directory. A running node is asked, since a flag may have set the directory.
 * For a stopped node, only the configuration file and the environment can tell.
 */
async function directoryOf(dataDir: string): Promise<string> {
  try {
    return (await readControl<{ directory: string }>(dataDir, '/snapshots')).directory;
  } catch {
    const { dataPaths } = await import('../data-directory/data-dir.ts');
    return (await loadConfig({ dataDir })).config.snapshotDir || dataPaths(dataDir).snapshots;
  }
}

async function list(folder: string | undefined, { dataDir, output }: Flags): Promise<void> {
  const directory = folder ?? (await directoryOf(dataDir));
  const { listSnapshots } = await import('../recovery/snapshots/snapshot-files.ts');
  const { verifyBackup } = await import('../recovery/backup-file.ts');
  const files = await listSnapshots(directory).catch((cause: unknown) => {
    const text = `${directory} cannot be read: ${messageOf(cause)}`;
    throw new SkeinError('config-invalid', text, { cause });
  });
  const snapshots = [];
  const damaged: string[] = [];
  for (const { path } of files) {
    try {
      const { header, bytes } = await verifyBackup(path);
      snapshots.push({ path, bytes, ...header });
      if (folder === undefined) await warnIfLocked(path, dataDir);
    } catch (error) {
      const isReplaced = (error as NodeJS.ErrnoException).code === 'ENOENT';
      if (!isReplaced) damaged.push(messageOf(error));
    }
  }
  const rows = snapshots.map(({ path, revision, objects, bytes, clusterKey }) => [
    ...[path, revision, objects, humanBytes(bytes)],
    clusterKey === null ? 'readable' : 'encrypted',
  ]);
  if (output === 'json') say(JSON.stringify({ directory, snapshots, damaged }, null, 2));
  else if (rows.length > 0)
    say(formatTable(['FILE', 'REVISION', 'OBJECTS', 'SIZE', 'SECRETS'], rows));
  else sayAside(`${directory} has no snapshot; on a replica, skein snapshot save takes one`);
  if (damaged.length > 0) throw new SkeinError('data-damaged', damaged.join('\n'));
}

/**
 * Warns if the node's passphrase file does not open the snapshot. Even an intact snapshot is of no
 * use once its passphrase has been lost or replaced.
 */
async function warnIfLocked(path: string, dataDir: string): Promise<void> {
  const { dataPaths } = await import('../data-directory/data-dir.ts');
  const { verifyPassphrase } = await import('../recovery/backup-file.ts');
  const { readPassphrase } = await import('../recovery/passphrase-file.ts');
  const file = dataPaths(dataDir).snapshotPassphrase;
  try {
    await verifyPassphrase(path, readPassphrase(await readFile(file)).text);
  } catch {
    sayAside(
      `warning: ${file} does not open ${path}, which needs the passphrase that its node had then`,
    );
  }
}
