/** `skein fleet access`: what the users of the hub may do at this site. */

import type { Command } from 'commander';
import { askKubectl, kubectlFlagsOf } from '../../../cli/cluster-access.ts';
import { clusterCommand } from '../../../cli/node-access.ts';
import { say } from '../../../cli/output.ts';
import type { KindName } from '../../../client/types.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { HUB_USERS, HUB_USERS_BINDING, hubUsersBinding } from '../kinds/access.ts';
import { HUB_NAME } from '../kinds/names.ts';

const HUBS = 'hubs.skein.io' satisfies KindName;

export function addAccessCommand(fleet: Command): void {
  const summary = "at a site: let the hub's users in with a ClusterRole, or shut them out";
  clusterCommand(fleet, 'access', summary)
    .argument('<role>', 'a ClusterRole such as view, edit or cluster-admin; or none')
    .action((role: string, _flags, command: Command) => setAccess(role, command));
}

async function setAccess(role: string, command: Command): Promise<void> {
  const flags = await kubectlFlagsOf(command);
  const kubectl = (...args: string[]) => askKubectl(flags, ...args);
  const setEnabled = (enabled: boolean) => {
    const patch = JSON.stringify({ spec: { access: { enabled } } });
    return kubectl('patch', HUBS, HUB_NAME, '--type=merge', `--patch=${patch}`);
  };
  if ((await kubectl('auth', 'whoami', '-o=json')).includes(`"${HUB_USERS}"`)) {
    const problem =
      'you are connected through the hub, and this command would cut off your access before it has finished';
    throw new SkeinError('config-invalid', `${problem}; run this at the site`);
  }
  if ((await kubectl('get', HUBS, '-o=name')).trim() === '') {
    const remedy = 'run this at a site, or use skein fleet join --access';
    throw new SkeinError('config-invalid', `this cluster has joined no hub; ${remedy}`);
  }
  if (role !== 'none') await kubectl('get', 'clusterrole', '--', role);
  // Disable access first. That ends the sessions that were opened under the former role, and leaves
  // access off if this command is interrupted.
  await setEnabled(false);
  await kubectl('delete', 'clusterrolebinding', HUB_USERS_BINDING, '--ignore-not-found');
  if (role === 'none') return say("The hub's users have no access here.");
  await askKubectl({ ...flags, input: JSON.stringify(hubUsersBinding(role)) }, 'create', '-f', '-');
  await setEnabled(true);
  say(`The hub's users have the role ${role} here, as far as the hub's service account has it.`);
}
