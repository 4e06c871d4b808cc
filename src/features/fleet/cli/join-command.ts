/** `skein fleet join` and `skein fleet leave`, which run at a site. */

import { createReadStream } from 'node:fs';
import type { Command } from 'commander';
import { localCommand, oneOf } from '../../../cli/arguments.ts';
import { localNode } from '../../../cli/node-access.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import type { JoinOrder } from '../kinds/membership.ts';
import { SERVICE_SHARING } from '../kinds/names.ts';
import {
  addLabels,
  addValues,
  callMembership,
  type SiteFlags,
  sayOutcome,
} from './call-membership.ts';

type JoinFlags = SiteFlags &
  Pick<JoinOrder, 'role' | 'access' | 'services'> & {
    readonly tokenFile?: string;
    readonly namespace?: readonly string[];
  };

const TOKEN_CHARACTERS_MAX = 8192;
const HELP = `
By default the hub is cluster-admin here, which makes it root on these machines.
A site can repeat the command without a token; the hub keeps its rights unless --namespace or --role is given.`;

export function addJoinCommands(fleet: Command): void {
  localCommand(fleet, 'join', 'make this cluster a site of a hub')
    .argument('[token]', 'the output of "skein fleet token" at the hub, or - for standard input')
    .option('--token-file <path>', 'read the token from a file, so that no process list shows it')
    .option('--name <site>', "the site's name (default: the token's, or else this node's)")
    .option(
      '--label <key=value>',
      'a label by which Bundles select the site; repeatable',
      addLabels,
    )
    .option(
      '--address <host[:port]>',
      'connect to the hub at this address instead of those in the token; repeatable',
      addValues,
    )
    .option(
      '-n, --namespace <name>',
      'give the hub rights only in this namespace; repeatable',
      addValues,
    )
    .option('--role <name>', 'give the hub this ClusterRole instead of the default rights')
    .option(
      '--access <role>',
      "let the hub's users in with this ClusterRole (default: keep them out)",
    )
    .option(
      '--services <mode>',
      `how Services are shared with other sites: ${SERVICE_SHARING.join(', ')} (default: the first)`,
      oneOf(...SERVICE_SHARING),
    )
    .addHelpText('after', HELP)
    .action(join);
  localCommand(
    fleet,
    'leave',
    "at a site: end the hub's rights and delete the site's key; workloads stay",
  ).action(async (flags: SiteFlags) =>
    sayOutcome(await callMembership(localNode(flags.dataDir), 'leave', {})),
  );
}

async function join(argument: string | undefined, flags: JoinFlags): Promise<void> {
  const { tokenFile, role, access, services } = flags;
  if (argument !== undefined && tokenFile !== undefined) {
    throw new SkeinError('config-invalid', 'give either a token or --token-file');
  }
  const token = argument === '-' || tokenFile !== undefined ? await readToken(tokenFile) : argument;
  const { name: site, label: labels, address: addresses, namespace: namespaces } = flags;
  const order = { token, site, labels, addresses, namespaces, role, access, services };
  sayOutcome(await callMembership(localNode(flags.dataDir), 'join', order));
}

async function readToken(path = '-'): Promise<string> {
  let text = '';
  try {
    for await (const chunk of path === '-' ? process.stdin : createReadStream(path)) {
      text += chunk;
      if (text.length > TOKEN_CHARACTERS_MAX) throw new Error('it is too long');
    }
  } catch (cause) {
    throw new SkeinError('config-invalid', `the token cannot be read: ${messageOf(cause)}`, {
      cause,
    });
  }
  return text;
}
