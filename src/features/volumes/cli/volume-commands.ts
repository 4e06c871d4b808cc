/** `skein volume`: the copies of replicated volumes. */

import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import { outputOption } from '../../../cli/arguments.ts';
import { askToGoOn } from '../../../cli/confirm.ts';
import { warnIfNotCurrent } from '../../../cli/last-known.ts';
import { clusterCommand, type NodeAccess, nodeOf, nodeToChange } from '../../../cli/node-access.ts';
import { escapeControls, say, sayAside, toJson } from '../../../cli/output.ts';
import { SkeinError } from '../../../lib/errors.ts';
import type { VolumeReport } from '../../../resources/storage/replicated/report.ts';
import { addUndeleteCommands } from './undelete-commands.ts';

type OutputFlags = { readonly output: 'text' | 'json' };
type ChooseFlags = OutputFlags & { readonly yes?: true; readonly force?: true };
type ScrubFlags = OutputFlags & { readonly wait: boolean };

/** The deadline of a request. It is long because a change has to wait for a quorum. */
const DEADLINE_MS = 30_000;
const SCRUB_POLL_MS = 1000;

/** Adds the commands to `program`. */
export function addVolumeCommands(program: Command): void {
  const volume = program.command('volume').description('manage replicated and deleted volumes');
  clusterCommand(
    volume,
    'list',
    "list the replicated volumes: each copy's node, state and progress",
  )
    .addOption(outputOption())
    .action(list);
  clusterCommand(
    volume,
    'scrub',
    'compare the copies of a volume, also while it is in use; fails unless they are equal',
  )
    .argument('<volume>', 'the name of the volume, or <namespace>/<claim>')
    .option('--no-wait', 'only start the scrub; skein volume list shows the result')
    .addOption(outputOption())
    .action(scrub);
  clusterCommand(
    volume,
    'choose',
    'keep one copy of a replicated volume and overwrite the others; for a volume whose newest copy is not known, that has no usable copy in sync, or whose copies differ',
  )
    .argument('<volume>', 'the name of the volume, or <namespace>/<claim>')
    .argument('[node]', 'the node of the copy; without it, only show what each choice would lose')
    .option('--yes', 'do not ask')
    .option('--force', 'accept a copy that may be half caught up, has failed, or is out of reach')
    .addOption(outputOption())
    .action(choose);
  addUndeleteCommands(volume);
}

async function list({ output }: OutputFlags, command: Command): Promise<void> {
  const { describeVolumes } = await import('./describe-volumes.ts');
  const access = nodeOf(command);
  const request = { method: 'GET', path: '/volumes' } as const;
  const answer = await access.ask<{ volumes: VolumeReport[] }>(request);
  const isLastKnown = await warnIfNotCurrent(access);
  const volumes = answer.volumes.map((volume) =>
    isLastKnown && volume.health === 'Healthy' ? { ...volume, health: 'Unknown' as const } : volume,
  );
  say(output === 'json' ? toJson({ volumes }) : describeVolumes(volumes));
}

async function scrub(given: string, { wait, output }: ScrubFlags, command: Command): Promise<void> {
  const access = nodeToChange(command);
  const tell = output === 'json' ? sayAside : say;
  const { describeScrub, needsChoice, refuseScrub } = await import(
    '../../../resources/storage/replicated/report.ts'
  );
  let report = await post(access, '/volumes/scrub', { name: given });
  const { name } = report;
  tell(`The copies of ${name} are being compared; skein volume list shows the result too`);
  while (wait && report.scrub?.requestedAt) {
    const obstacle = refuseScrub(report);
    if (obstacle) throw new SkeinError('runtime-failed', `the scrub goes on later: ${obstacle}`);
    await delay(SCRUB_POLL_MS);
    report = await post(access, '/volumes/find', { name });
  }
  if (output === 'json') say(toJson(report));
  if (!wait) return;
  const result = escapeControls(`${name}: ${describeScrub(report.scrub)}`);
  if (needsChoice(report))
    throw new SkeinError('runtime-failed', `${result}; see: skein volume choose ${name}`);
  if (report.scrub?.failure) throw new SkeinError('runtime-failed', result);
  tell(result);
}

function post(access: NodeAccess, path: string, body: object): Promise<VolumeReport> {
  const request = { method: 'POST', path, body, deadlineMs: DEADLINE_MS } as const;
  return access.ask<VolumeReport>(request);
}

async function choose(
  given: string,
  node: string | undefined,
  flags: ChooseFlags,
  command: Command,
): Promise<void> {
  const { output, yes = false, force = false } = flags;
  const access = node === undefined ? nodeOf(command) : nodeToChange(command);
  const tell = output === 'json' ? sayAside : say;
  if (node === undefined && (yes || force)) {
    throw new SkeinError(
      'config-invalid',
      '--yes and --force need a node: name it after the volume',
    );
  }
  const { adviseChoice, describeChoices } = await import('./describe-volumes.ts');
  const { refuseChoice } = await import('../../../resources/storage/replicated/report.ts');
  const shown = await post(access, '/volumes/find', { name: given });
  tell(`${describeChoices(shown)}\n`);
  if (node === undefined) return say(output === 'json' ? toJson(shown) : adviseChoice(shown));
  const refusal = refuseChoice(shown, node, { force });
  if (refusal !== undefined) throw new SkeinError('config-invalid', escapeControls(refusal));
  if (!yes) {
    await askToGoOn([
      `The other copies are overwritten with the one on ${node}. This cannot be undone.`,
      'A pod that still has the volume mounted loses that mount, as in a power cut.',
    ]);
  }
  // The server refuses an outdated resourceVersion, but a volume in use gets a new one with each
  // generation. So send the current version if the text shown to the user would still be the same.
  const current = await post(access, '/volumes/find', { name: shown.name });
  const { name, resourceVersion } =
    describeChoices(current) === describeChoices(shown) ? current : shown;
  const chosen = await post(access, '/volumes/choose', { name, resourceVersion, node, force });
  if (output === 'json') say(toJson(chosen));
  tell(`${name} goes on with the copy on ${node}; skein volume list shows the others catching up`);
}
