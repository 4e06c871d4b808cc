/** `skein fleet kubeconfig`: a context for each site, which reaches it through the hub. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import type { Command } from 'commander';
import {
  askKubectl,
  type KubeconfigFlags,
  siteName,
  withKubeconfig,
} from '../../../cli/cluster-access.ts';
import { say } from '../../../cli/output.ts';
import type { KindName } from '../../../client/types.ts';
import { isSiteServer, SITES_DOMAIN, sitePath } from '../../../contracts/site-access.ts';
import { SkeinError } from '../../../lib/errors.ts';

type Flags = KubeconfigFlags & { readonly selector?: string; readonly prefix?: string };

const SITES = 'sites.skein.io' satisfies KindName;

export function addKubeconfigCommand(fleet: Command): void {
  withKubeconfig(fleet.command('kubeconfig'))
    .description("add a context for each site to your kubeconfig, with the hub context's user")
    .argument('[site...]', 'the names of the sites to add (default: all sites)')
    .option('-l, --selector <labels>', 'only the sites with these labels')
    .option('--prefix <text>', "put this before each context's name")
    .action(addSiteContexts);
}

async function addSiteContexts(named: readonly string[], flags: Flags): Promise<void> {
  const { readContext } = await import('../../../cli/api/kubectl.ts');
  const { cluster: hub, user } = await readContext(flags);
  if (isSiteServer(hub.server)) {
    throw new SkeinError(
      'config-invalid',
      "this context is a site's; name the hub's with --context",
    );
  }
  const entries = (await chooseSites(named, flags)).map((site) => ({
    name: (flags.prefix ?? '') + site,
    user,
    cluster: {
      ...hub,
      server: hub.server.replace(/\/$/, '') + sitePath(site),
      'tls-server-name': `${site}.${SITES_DOMAIN}`,
    },
  }));
  const { changeKubeconfig } = await import('../../../host/kubeconfig/kubeconfig-file.ts');
  const { putSiteContexts, takenSiteName } = await import('../../../host/kubeconfig/contexts.ts');
  const [path = join(homedir(), '.kube', 'config'), ...others] = namedKubeconfigs(flags);
  // Check the other kubeconfig files too. When kubectl merges them, the first file's entries win,
  // so a site, which may have chosen its own name, could hide a context of a later file.
  for (const other of others.filter(existsSync)) {
    refuseTaken(other, takenSiteName(await readFile(other, 'utf8'), entries));
  }
  const { taken } = await changeKubeconfig(path, (present) => putSiteContexts(present, entries));
  refuseTaken(path, taken);
  const count = entries.length === 1 ? '1 context' : `${entries.length} contexts`;
  const example = `kubectl --context ${entries[0]?.name} get pods -A`;
  say(`Wrote ${count} to ${path}. Try: ${example}`);
}

/**
 * Sites named on the command line are not looked up, because the user may be allowed to reach those
 * sites without being allowed to read anything at the hub.
 */
async function chooseSites(named: readonly string[], flags: Flags): Promise<readonly string[]> {
  const { selector = '' } = flags;
  if (named.length > 0) {
    if (selector === '') return named.map(siteName);
    throw new SkeinError('config-invalid', 'give either names of sites or --selector');
  }
  const listed = await askKubectl(flags, 'get', SITES, `--selector=${selector}`, '-o=name');
  const sites = listed.match(/(?<=\/).+/g);
  if (sites !== null) return sites;
  throw new SkeinError('config-invalid', `the hub has no site${selector && ` with ${selector}`}`);
}

function namedKubeconfigs({ kubeconfig }: Flags): readonly string[] {
  if (kubeconfig !== undefined) return [kubeconfig];
  return process.env['KUBECONFIG']?.split(delimiter).filter(Boolean) ?? [];
}

function refuseTaken(path: string, name: string | undefined): void {
  if (name === undefined) return;
  const problem = `${path} has another context or cluster named ${name}`;
  const remedy = 'choose other names with --prefix, or delete that entry';
  throw new SkeinError('config-invalid', `${problem}; ${remedy}`);
}
