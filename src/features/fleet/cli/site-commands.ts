/** `skein fleet revoke`, `accept` and `announce`, by which a hub manages its sites. */

import type { Command } from 'commander';
import { clusterCommand, nodeToChange } from '../../../cli/node-access.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { addLabels, callMembership, type SiteFlags, sayOutcome } from './call-membership.ts';

type AcceptFlags = SiteFlags & { readonly key?: string; readonly all?: boolean };

export function addSiteCommands(fleet: Command): void {
  clusterCommand(
    fleet,
    'revoke <site>',
    'cut a site off and delete its Site; its workloads stay',
  ).action(async (site: string, _flags, command: Command) =>
    sayOutcome(await callMembership(nodeToChange(command), 'revoke', { site })),
  );
  clusterCommand(
    fleet,
    'accept [site]',
    'admit a site that the hub refuses because the site or the hub was restored',
  )
    .option('--all', 'after a restore of the hub: admit all sites that wait to be accepted')
    .option(
      '--key <public key>',
      'admit a cluster that has no Site, or a replaced key; the events of the hub name its key',
    )
    .option('--label <key=value>', 'with --key: a label of the site; repeatable', addLabels)
    .action(accept);
  clusterCommand(
    fleet,
    'announce <address...>',
    'send additional addresses of this hub to all sites',
  ).action(async (addresses: string[], _flags, command: Command) =>
    sayOutcome(await callMembership(nodeToChange(command), 'announce', { addresses })),
  );
}

async function accept(
  site: string | undefined,
  flags: AcceptFlags,
  command: Command,
): Promise<void> {
  const { all, key, label: labels } = flags;
  if (site !== undefined && !all)
    return sayOutcome(await callMembership(nodeToChange(command), 'accept', { site, key, labels }));
  if (!all || (site ?? key ?? labels) !== undefined)
    throw new SkeinError('config-invalid', 'give the name of a site, or --all alone');
  sayOutcome(await callMembership(nodeToChange(command), 'readmit', {}));
}
