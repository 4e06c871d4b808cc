/** `skein fleet hold` and `release`: a site postpones the changes of a Bundle. */

import type { Command } from 'commander';
import { askKubectl, kubectlFlagsOf } from '../../../cli/cluster-access.ts';
import { clusterCommand } from '../../../cli/node-access.ts';
import { say } from '../../../cli/output.ts';
import type { KindName } from '../../../client/types.ts';
import { SkeinError } from '../../../lib/errors.ts';

const SITE_BUNDLES = 'sitebundles.skein.io' satisfies KindName;

export function addHoldCommands(fleet: Command): void {
  const add = (name: string, summary: string, hold: boolean) =>
    clusterCommand(fleet, name, summary)
      .argument('<bundle>', "the Bundle's name")
      .action((bundle: string, _flags, command: Command) => setHold(bundle, hold, command));
  add('hold', 'at a site: keep a Bundle as it is, whatever the hub assigns', true);
  add('release', 'at a site: let a held Bundle follow the hub again', false);
}

async function setHold(bundle: string, hold: boolean, command: Command): Promise<void> {
  const flags = await kubectlFlagsOf(command);
  const listed = await askKubectl(
    flags,
    'get',
    SITE_BUNDLES,
    '-o=jsonpath={.items[*].metadata.name}',
  );
  const names: readonly string[] = listed.match(/\S+/g) ?? [];
  if (!names.includes(bundle)) {
    const remedy = names.length > 0 ? `it has ${names.join(', ')}` : 'run this at a site';
    throw new SkeinError('config-invalid', `this cluster has no SiteBundle ${bundle}; ${remedy}`);
  }
  const patch = JSON.stringify({ spec: { hold } });
  await askKubectl(flags, 'patch', SITE_BUNDLES, bundle, '--type=merge', `--patch=${patch}`);
  say(
    hold
      ? `${bundle} stays as it is here until: skein fleet release ${bundle}`
      : `${bundle} follows the hub again, within this site's maintenance windows.`,
  );
}
