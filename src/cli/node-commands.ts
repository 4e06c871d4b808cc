/** `skein up`, `join`, `service`, `reset`, `remove`, `token`, `actors`: the commands of a node. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import type { ActorInfo } from '../actors/types.ts';
import { callControl, controlSocketPath, readControl } from '../control/client.ts';
import type { Feature } from '../extension/feature.ts';
import { SkeinError } from '../lib/errors.ts';
import { localCommand, outputOption, seconds } from './arguments.ts';
import { describeActors } from './describe.ts';
import { clusterCommand, nodeOf } from './node-access.ts';
import { formatTable, printSecret, say, sayAside, sayVerbatim } from './output.ts';
import {
  isServiceDefault,
  PROGRAM,
  pendingJoinToken,
  serviceUnit,
  witnessUnit,
} from './service-unit.ts';
import { loadConfig, type SettingFlags, withSettings } from './settings-flags.ts';
import { addStatusCommand } from './status-command.ts';
import { hidePasswordFlags } from './use-proxy.ts';

const TTL_DEFAULT_SECONDS = 86_400;
const TTL_SECONDS_MAX = 30 * 86_400;
/** A removal may have to transfer leadership first, and waits for a quorum. */
const REMOVE_DEADLINE_MS = 40_000;

export function addNodeCommands(program: Command, features: readonly Feature[]): void {
  addRunCommands(program, features);
  addStatusCommand(program);
  addActorsCommand(program);
  addMemberCommands(program);
  addTokenCommands(program);
}

type RunFlags = SettingFlags & Partial<Record<'service' | 'foreground' | 'witness', true>>;

function withRunFlags(command: Command): Command {
  const foreground = new Option('--foreground', 'run the node in this process (default elsewhere)');
  command
    .option(
      '--service',
      'save the settings, start the node as a systemd service and return (default for the Debian package at a terminal)',
    )
    .addOption(foreground.conflicts('service'))
    .option(
      '--witness',
      'run a witness instead of a node: a voter without pods, API, keys, Docker or root. It reads no configuration file, and takes only --data-dir, --node-name, --advertise-address, --bind-address, --mesh-port, --https-port, --tls-cert-file, --tls-private-key-file, --peers, --link, --http-proxy, --https-proxy, --no-proxy and --log-level',
    );
  return withSettings(command);
}

async function run(
  { service, foreground, witness, ...flags }: RunFlags,
  token: string | undefined,
  features: readonly Feature[],
): Promise<void> {
  const asService = service ?? (!foreground && isServiceDefault());
  const title = token === undefined ? 'skein up' : 'skein join';
  for (const warning of hidePasswordFlags(flags, title)) sayAside(`warning: ${warning}`);
  if (witness) {
    // Unlike a node, a witness can run without root. It then runs in the foreground, unless
    // --service was given.
    const isDenied = !service && process.getuid?.() !== 0;
    const { runWitness } = await import('./run-witness.ts');
    return runWitness({ flags, token, features, asService: asService && !isDenied });
  }
  const { config, given, warnings } = await loadConfig(flags);
  if (asService) {
    for (const warning of warnings) sayAside(`warning: ${warning}`);
    const { runAsService } = await import('./run-service.ts');
    return runAsService(config, flags, token);
  }
  const { runHere } = await import('./run-node.ts');
  await runHere(config, { given, warnings, features, ...(token !== undefined && { token }) });
}

/** Adds `up` and `join` to `program`. */
export function addRunCommands(program: Command, features: readonly Feature[]): void {
  withRunFlags(
    program
      .command('up')
      .description(
        'run this machine as a node: the first start creates a cluster, later starts return to it',
      ),
  ).action(async (flags: RunFlags) => {
    await run(flags, pendingJoinToken(), features);
  });
  withRunFlags(
    program
      .command('join [token]')
      .description(
        'run this machine as a node of an existing cluster; pass a token from `skein token create` as the argument or in SKEIN_TOKEN',
      ),
  ).action(async (argument: string | undefined, flags: RunFlags) => {
    // Hide the arguments, with the token, from the list of processes.
    process.title = 'skein join';
    const token = argument ?? process.env['SKEIN_TOKEN'];
    delete process.env['SKEIN_TOKEN'];
    if (!token) {
      throw new SkeinError(
        'config-invalid',
        'no join token: give it as an argument or in SKEIN_TOKEN; `skein token create` on a member prints one',
      );
    }
    await run(flags, token, features);
  });
  program
    .command('service')
    .description(
      'print a systemd unit that runs `skein up` at boot, with the settings of /etc/skein/config.yaml',
    )
    .addHelpText(
      'after',
      '\nThe Debian package has this unit. `skein up --service` writes it where it is missing, and starts it.',
    )
    .option('--witness', 'print the unit of a witness, skein-witness.service')
    .action(({ witness }: { readonly witness?: true }) => {
      process.stdout.write((witness ? witnessUnit : serviceUnit)(PROGRAM));
    });
  withSettings(
    program
      .command('reset')
      .description(
        "make this machine forget its cluster: stop the node's containers, remove its network and delete its data directory, with its snapshots, its local volumes and its copies of replicated volumes",
      )
      .requiredOption('--yes', 'confirm the deletion')
      .option(
        '--keep-pods',
        'leave containers and their network running, and keep all volumes and snapshots; a node that joins under the same name adopts the pods that are still assigned to it',
      ),
  ).action(async ({ yes: _, keepPods = false, ...flags }: SettingFlags & ResetFlags) => {
    const { resetNode } = await import('../host/reset.ts');
    const { config } = await loadConfig(flags);
    const { createLogger } = await import('../lib/logger.ts');
    await resetNode(config, createLogger(config.logLevel), { keepPods, refusesStrayPods: true });
    const gone = keepPods
      ? 'the node is gone, and its containers go on'
      : `${config.dataDir} is gone, with any volumes and copies in it`;
    say(`${gone}; skein join makes this machine a new node`);
    const { dataPaths } = await import('../data-directory/data-dir.ts');
    const { exists } = await import('../lib/missing-files.ts');
    const { snapshotPassphrase } = dataPaths(config.dataDir);
    if (await exists(snapshotPassphrase)) {
      say(`its snapshots stay, and ${snapshotPassphrase} opens the cluster's keys in them;`);
      say('a join as a worker deletes both');
    }
  });
}

type ResetFlags = { readonly yes: true; readonly keepPods?: boolean };

type AtNode = { readonly dataDir: string; readonly output?: string };

function addActorsCommand(program: Command): void {
  clusterCommand(
    program,
    'actors',
    "show the controllers, agents and message handlers (actors) of this node, or of the kubeconfig's server: queue depth, rate, restarts, last failure",
  )
    .addOption(outputOption())
    .action(async ({ output }: AtNode, command: Command) => {
      const tree = await nodeOf(command).ask<ActorInfo>({ method: 'GET', path: '/actors' });
      sayVerbatim(output === 'json' ? JSON.stringify(tree, null, 2) : describeActors(tree));
    });
}

type RemoveFlags = AtNode & Partial<Record<'compromised' | 'force', true>>;

type Removal = {
  readonly node: string;
  readonly untold?: string;
  readonly wasWorker?: boolean;
  readonly wasWitness?: true;
};

const COMPROMISED_ADVICE = `
The machine still has the keys of the cluster, which make it an administrator. Now:
  1. check in skein status that you know every node, and remove any other
  2. replace the keys: skein rotate --revoke
  3. at a hub: skein fleet rotate hub --revoke; at a site of a hub: skein fleet rotate site
  4. change every password and key that is stored in a Secret`;

const COMPROMISED_WORKER_ADVICE = `
The machine was a worker, so the keys of the cluster need no rotation. Now:
  1. check in skein status that you know every node, and remove any other
  2. change every password and key in the Secrets that its pods used
  3. unless it was an untrusted worker, also change those of all Ingresses and Gateways`;

function addMemberCommands(program: Command): void {
  localCommand(
    program,
    'remove <node>',
    'remove another node or a witness from the cluster, running or not; it cannot return under its old identity. If it still works, run `kubectl drain` first',
  )
    .option(
      '--compromised',
      'the machine is in the wrong hands: also revoke all join tokens, and print how to replace the keys that it holds',
    )
    .option(
      '--force',
      "remove it even if it has a replicated volume's only copy in sync; --compromised implies this",
    )
    .action(async (node: string, { dataDir, compromised, force }: RemoveFlags) => {
      // Revoke the tokens before the removal: the machine knows their secrets, and could use one to
      // join again under another name.
      if (compromised) await revokeJoinTokens(dataDir);
      const removal = await callControl<Removal>(controlSocketPath(dataDir), {
        method: 'DELETE',
        path: `/nodes/${encodeURIComponent(node)}`,
        body: { force: force ?? compromised },
        deadlineMs: REMOVE_DEADLINE_MS,
      });
      if (removal.wasWitness) return sayWitnessRemoved(removal, compromised === true);
      say(`node ${removal.node} is no member any more`);
      if (removal.untold !== undefined) {
        say(`the machine could not be told of its removal (${removal.untold})`);
        say('if it is still on, its pods keep running until you stop them');
        say('before you use the machine again, run there: skein reset --yes');
      }
      if (compromised) say(removal.wasWorker ? COMPROMISED_WORKER_ADVICE : COMPROMISED_ADVICE);
    });
}

function sayWitnessRemoved({ node, untold }: Removal, isCompromised: boolean): void {
  say(`witness ${node} is no member any more`);
  if (untold !== undefined) {
    say(`it could not be told (${untold}); run there: skein witness leave --force <site>`);
  }
  if (isCompromised) say('A witness has no key of the cluster, so none needs a rotation.');
}

async function revokeJoinTokens(dataDir: string): Promise<void> {
  await callControl(controlSocketPath(dataDir), { method: 'DELETE', path: '/tokens' });
  say('all join tokens are revoked');
}

/** Parses the lifetime of a token in seconds. */
function tokenLife(text: string): number {
  const life = seconds(text);
  if (life >= 1 && life <= TTL_SECONDS_MAX) return life;
  throw new InvalidArgumentError('Expected a duration from 1s to 30d.');
}

function addTokenCommands(program: Command): void {
  const token = program
    .command('token')
    .description('manage join tokens and the signing key of service account tokens');
  localCommand(token, 'create', 'print a new join token')
    .option(
      '--ttl <duration>',
      'how long the token is valid: seconds, or 10m, 24h, 7d; at most 30d',
      tokenLife,
      TTL_DEFAULT_SECONDS,
    )
    .option(
      '--role <role>',
      'worker: admit machines that are never trusted with the store or its keys; witness: admit only witnesses. Default: the cluster chooses the role',
    )
    .action(async ({ dataDir, ttl, role }: AtNode & { ttl: number; role?: string }) => {
      const answer = await callControl<{ token: string }>(controlSocketPath(dataDir), {
        method: 'POST',
        // A role needs its own path, because release 0.3.0 would ignore a role sent to /tokens.
        path: role === undefined ? '/tokens' : '/worker-tokens',
        body: { ttlSeconds: ttl, role },
      });
      printSecret(`${answer.token}\n`);
    });
  localCommand(
    token,
    'rotate-key',
    'sign service account tokens with a new key; tokens signed with the last four keys stay valid',
  )
    .option('--revoke', 'invalidate all earlier tokens; pods get new ones within two minutes')
    .action(async ({ dataDir, revoke = false }: AtNode & { revoke?: boolean }) => {
      await callControl(controlSocketPath(dataDir), {
        method: 'POST',
        path: '/token-key',
        body: { revoke },
      });
      say(
        `service account tokens have a new key${revoke ? ', and those from before have ended' : ''}`,
      );
    });
  localCommand(token, 'list', 'list the valid join tokens, without their secrets')
    .addOption(outputOption())
    .action(async ({ dataDir, output }: AtNode) => {
      const { tokens } = await readControl<{
        tokens: { id: string; expiresAtMs: number; role?: string }[];
      }>(dataDir, '/tokens');
      if (output === 'json') return say(JSON.stringify({ tokens }, null, 2));
      const rows = tokens.map(({ id, expiresAtMs, role = 'any' }) => [
        id,
        new Date(expiresAtMs).toISOString(),
        role,
      ]);
      say(formatTable(['ID', 'GOOD UNTIL', 'ROLE'], rows));
    });
  localCommand(token, 'revoke <id>', 'revoke a join token').action(
    async (id: string, { dataDir }: AtNode) => {
      const path = `/tokens/${encodeURIComponent(id)}`;
      await callControl(controlSocketPath(dataDir), { method: 'DELETE', path });
      say(`token ${id} is no longer good`);
    },
  );
}
