/** `skein fleet rotate`: replaces the key of a hub or of a site. A cluster may be both. */

import { type Command, Option } from 'commander';
import { localCommand } from '../../../cli/arguments.ts';
import { localNode } from '../../../cli/node-access.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { callMembership, type SiteFlags, sayOutcome } from './call-membership.ts';

type HubFlags = SiteFlags & { readonly finish?: true; readonly revoke?: true };

export function addRotateCommands(fleet: Command): void {
  const rotate = fleet.command('rotate').description('replace the key of a hub or of a site');
  const finish = new Option(
    '--finish',
    'put the prepared key in use; repeat it to see which sites have yet to follow',
  );
  localCommand(
    rotate,
    'hub',
    "at the hub: prepare the hub's next key; make a backup, then put the key in use with --finish",
  )
    .addOption(finish.conflicts('revoke'))
    .option(
      '--revoke',
      'replace the key at once and withdraw all tokens: for a key in the wrong hands',
    )
    .addHelpText(
      'after',
      '\nExit code of --finish and --revoke: 1 while a site may trust a former key.',
    )
    .action(rotateHub);
  localCommand(
    rotate,
    'site',
    'at a site: replace its key, and wait until the hub refuses the old one',
  ).action(async (flags: SiteFlags) =>
    sayOutcome(await callMembership(localNode(flags.dataDir), 'rotateSite', {})),
  );
}

async function rotateHub(flags: HubFlags): Promise<void> {
  const action = flags.revoke ? 'revoke' : flags.finish ? 'finish' : 'start';
  const outcome = await callMembership(localNode(flags.dataDir), 'rotateHub', { action });
  sayOutcome(outcome);
  if (outcome.pending === 0) return;
  throw new SkeinError(
    'deadline-exceeded',
    'not every site has confirmed the new key; look again with: skein fleet rotate hub --finish',
  );
}
