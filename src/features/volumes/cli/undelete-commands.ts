/**
 * `skein volume deleted` and `undelete`. The list quotes reports of nodes, which may be untrusted,
 * so control characters are escaped.
 */

import type { Command } from 'commander';
import { outputOption } from '../../../cli/arguments.ts';
import { askToGoOn } from '../../../cli/confirm.ts';
import { clusterCommand, nodeOf, nodeToChange } from '../../../cli/node-access.ts';
import { escapeControls, formatTable, say, toJson } from '../../../cli/output.ts';
import { SkeinError } from '../../../lib/errors.ts';
import type {
  DeletedVolume,
  UndeleteOutcome,
  UndeleteRequest,
} from '../../../resources/storage/deleted-volumes.ts';

type ListFlags = { readonly output: 'text' | 'json' };
type UndeleteFlags = {
  readonly to?: string;
  readonly replace?: true;
  readonly yes?: true;
};

const COLUMNS = ['VOLUME', 'CLAIM', 'SIZE', 'CLASS', 'NODES', 'CREATED', 'DELETED', 'KEPT UNTIL'];
/** Longer than the sum of the node's own waits during an undelete. */
const DEADLINE_MS = 400_000;

/** Adds the commands to `skein volume`. */
export function addUndeleteCommands(volume: Command): void {
  clusterCommand(volume, 'deleted', 'list the deleted volumes whose data is still kept')
    .addOption(outputOption())
    .action(list);
  clusterCommand(volume, 'undelete', 'bring a deleted local or replicated volume back as a claim')
    .argument('<volume>', 'the name of the volume, or <namespace>/<claim>')
    .option('--to <namespace/claim>', "the claim to create, instead of the volume's former claim")
    .option('--replace', 'if that claim exists, delete it and its pods first')
    .option('--yes', 'do not ask')
    .action(undelete);
}

async function list({ output }: ListFlags, command: Command): Promise<void> {
  const answer = await nodeOf(command).ask<{ volumes: DeletedVolume[] }>({
    method: 'GET',
    path: '/volumes/deleted',
  });
  if (output === 'json') return say(toJson(answer));
  const rows = answer.volumes.map(({ name, claim, storage, storageClass, nodes, ...times }) => {
    const when = [times.createdAt || '-', times.deletedAt, times.keptUntil || 'no limit'].map(
      (time) => time.replace(/\.\d+Z$/, 'Z'),
    );
    return [name, claim || '-', storage, storageClass || '-', nodes.join(), ...when].map(
      escapeControls,
    );
  });
  say(rows.length > 0 ? formatTable(COLUMNS, rows) : 'No deleted volume is kept.');
}

async function undelete(
  given: string,
  { to, replace, yes }: UndeleteFlags,
  command: Command,
): Promise<void> {
  const node = nodeToChange(command);
  const post = (body: UndeleteRequest) =>
    node.ask<UndeleteOutcome>({
      method: 'POST',
      path: '/volumes/undelete',
      body,
      deadlineMs: DEADLINE_MS,
    });
  let outcome = await post({ volume: given, to });
  const { volume, claim } = outcome;
  if (outcome.kind === 'taken' && replace) {
    const pods = outcome.pods.length > 0 ? `, with the pods ${outcome.pods.join(', ')}` : '';
    if (!yes) {
      await askToGoOn([
        `The claim ${claim} is deleted${pods}.`,
        'Its present data is kept as that of any deleted claim, unless its class keeps none.',
      ]);
    }
    outcome = await post({ volume, to: claim, replaces: outcome.uid });
  }
  if (outcome.kind === 'taken') {
    const message = `the claim ${claim} exists. Add --replace to delete it and its pods, or --to <namespace>/<claim> to have both`;
    throw new SkeinError('config-invalid', message);
  }
  say(`${volume} is back as the claim ${claim}`);
}
