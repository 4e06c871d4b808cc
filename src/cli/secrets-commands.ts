/** `skein secrets`: encryption of Secrets at rest. */

import { setTimeout as pause } from 'node:timers/promises';
import type { Command } from 'commander';
import { callControl, controlSocketPath, readControl } from '../control/client.ts';
import type { SecretsStatus } from '../control/types.ts';
import { SkeinError } from '../lib/errors.ts';
import { localCommand, outputOption, seconds } from './arguments.ts';
import { describeSecrets } from './describe.ts';
import { printSecret, say, sayAside } from './output.ts';

/** A change waits for a quorum, and a status request waits for nodes that do not answer. */
const DEADLINE_MS = 20_000;
const LOOK_MS = 500;
const TIMEOUT_SECONDS = 120;

type Reading = { readonly dataDir: string; readonly output: string };
type Changing = Reading & {
  readonly wait: boolean;
  readonly timeout: number;
  readonly kinds?: readonly string[];
};

const list = (text: string): readonly string[] => text.split(',').map((part) => part.trim());

export function addSecretsCommands(program: Command): void {
  const secrets = program
    .command('secrets')
    .description(
      'manage the encryption of Secrets in the Raft log, snapshots and backups (on by default)',
    );
  localCommand(
    secrets,
    'status',
    'show what is encrypted with which key, and which nodes still have older data',
  )
    .addOption(outputOption())
    .action(async ({ dataDir, output }: Reading) => show(await read(dataDir), output));
  addChangeAction(
    localCommand(
      secrets,
      'rotate',
      'create a new data key; every node rewrites its data with it and deletes the data under the old key',
    ),
    'rotate',
  ).option(
    '--kinds <kinds>',
    'resources to encrypt from now on, with commas: secrets,configmaps',
    list,
  );
  addChangeAction(
    localCommand(secrets, 'enable', 'encrypt Secrets, and delete what was stored unencrypted'),
    'enable',
  ).option('--kinds <kinds>', 'resources to encrypt, with commas (default: secrets)', list);
  addChangeAction(
    localCommand(secrets, 'disable', 'store Secrets unencrypted from now on').requiredOption(
      '--yes',
      'confirm that Secrets will be unencrypted',
    ),
    'disable',
  );
  localCommand(
    secrets,
    'key',
    'print the cluster key, which every replica keeps in cluster.json; without it the encrypted objects in Raft logs, snapshots and backups cannot be read',
  )
    .option('--id <id>', 'print the former cluster key with this id, which an older backup names')
    .action(async ({ dataDir, id }: Reading & { readonly id?: string }) => {
      const { key } = await callControl<{ key: string }>(controlSocketPath(dataDir), {
        path: '/secrets/key',
        ...(id === undefined ? { method: 'GET' } : { method: 'POST', body: { id } }),
      });
      printSecret(`${key}\n`);
    });
}

const read = (dataDir: string): Promise<SecretsStatus> =>
  readControl(dataDir, '/secrets', DEADLINE_MS);

function show(status: SecretsStatus, output: string): void {
  say(output === 'json' ? JSON.stringify(status, null, 2) : describeSecrets(status));
}

function addChangeAction(command: Command, action: string): Command {
  return command
    .option('--no-wait', 'return as soon as the change is in force')
    .option(
      '--timeout <duration>',
      'how long to wait for the nodes to delete their older data, in seconds or as 10m; they continue after a timeout',
      seconds,
      TIMEOUT_SECONDS,
    )
    .addOption(outputOption())
    .action(async ({ dataDir, output, wait, timeout, kinds }: Changing) => {
      let status = await callControl<SecretsStatus>(controlSocketPath(dataDir), {
        method: 'POST',
        path: '/secrets',
        body: { action, ...(kinds ? { kinds } : {}) },
        deadlineMs: DEADLINE_MS,
      });
      if (wait) status = await finished(dataDir, status, timeout);
      show(status, output);
      if (!wait || status.complete) return;
      throw new SkeinError(
        'deadline-exceeded',
        'not every node has deleted what is older; those that are up go on by themselves, others when they return: skein secrets status',
      );
    });
}

/** Waits for the end of a change and prints its progress. */
async function finished(
  dataDir: string,
  first: SecretsStatus,
  timeoutSeconds: number,
): Promise<SecretsStatus> {
  const endMs = performance.now() + timeoutSeconds * 1000;
  let status = first;
  let told = '';
  for (;;) {
    const done = status.nodes.filter(({ state }) => state === 'done').length;
    const line = `${done} of ${status.nodes.length} nodes hold nothing older than the change`;
    if (line !== told) sayAside(line);
    told = line;
    if (status.complete || performance.now() >= endMs) return status;
    await pause(LOOK_MS);
    status = await read(dataDir);
  }
}
