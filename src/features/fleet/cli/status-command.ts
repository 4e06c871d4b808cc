/** `skein fleet status`: the flags. */

import type { Command } from 'commander';
import { outputOption } from '../../../cli/arguments.ts';
import { kubectlFlagsOf } from '../../../cli/cluster-access.ts';
import { clusterCommand } from '../../../cli/node-access.ts';
import { sayAside, sayVerbatim } from '../../../cli/output.ts';
import type { StatusQuestion } from './read-status.ts';

export function addStatusCommand(fleet: Command): void {
  const summary = "show a hub's sites and roll-outs, or a site's hub and Bundles";
  clusterCommand(fleet, 'status', summary)
    .argument('[what]', 'the name of a site, or bundle/<name>, for its details')
    .option('-l, --selector <labels>', 'only the sites with these labels, e.g. region=north')
    .option('--unhealthy', 'only the sites that need attention')
    .addOption(outputOption())
    .action(async (what: string | undefined, flags: StatusQuestion, command: Command) => {
      const { readStatus } = await import('./read-status.ts');
      // Print verbatim: the output quotes commands that are meant for a site, and the flags that
      // select the hub's cluster must not be added to them.
      sayVerbatim(await readStatus(await kubectlFlagsOf(command), { ...flags, what }, sayAside));
    });
}
