/** The flags of `skein upgrade`, and of the subcommands of `skein witness` that serve upgrades. */

import { type Command, Option } from 'commander';
import { outputOption, seconds } from '../../../cli/arguments.ts';
import { clusterCommand, nodeOf, nodeToChange } from '../../../cli/node-access.ts';
import { DEFAULT_SECONDS } from '../kinds/phases.ts';
import type { UpgradeFlags } from './run-upgrade.ts';

type OutputFlags = { readonly output: string };
type CheckFlags = { readonly check?: true };

const SETTINGS = ['soak', 'stable', 'healthTimeout', 'allowDowngrade'];
const HELP = `
Give one package for each architecture of the nodes, signed with a key of "skein upgrade keys".
Debian packages are for amd64 and arm64, and rpms for x86_64 and aarch64.
The cluster goes on if this command ends. It exits with 1 if the upgrade fails or needs a person.

Run --check with the program of the new release, before you install that release. It needs kubectl.
Exit code of --check: 0 it found nothing, 1 a note applies, 2 it could not read everything or failed.`;
const CHECK_EXIT_CODES = { clear: 0, applies: 1, incomplete: 2 };

/** Adds the commands to `program`. */
export function addMaintenanceCommands(program: Command): void {
  addUpgradeCommands(program);
  const witness = program.commands.find((command) => command.name() === 'witness');
  witness
    ?.command('trust <file>')
    .description(
      'on a witness: let its clusters upgrade it with the packages that this public key has signed',
    )
    .action(async (path: string) => (await import('./keys.ts')).trustOnWitness(path));
  witness
    ?.command('installer', { hidden: true })
    .description('install packages for the witness; only systemd starts this')
    .action(async () => (await import('../witness/installer-service.ts')).runInstallerService());
}

function addUpgradeCommands(program: Command): void {
  const duration = (name: string, about: string) =>
    new Option(`--${name} <duration>`, about).argParser(seconds);
  const action = (name: string, about: string) =>
    new Option(`--${name}`, about).conflicts(
      [...SETTINGS, 'undo', 'finish', 'cancel', 'check'].filter((other) => other !== name),
    );
  const about =
    'install a signed Debian package or rpm on all nodes, one at a time; a node that does not come back healthy rolls back to its old version';
  const upgrade = clusterCommand(program, 'upgrade [package...]', about)
    .addOption(
      duration('soak', 'how long --undo stays possible').default(DEFAULT_SECONDS.soak, '24h'),
    )
    .addOption(
      duration('stable', 'how long each node has to stay healthy').default(
        DEFAULT_SECONDS.stable,
        '30s',
      ),
    )
    .addOption(
      duration('health-timeout', 'how long each node may take to become healthy').default(
        DEFAULT_SECONDS.healthTimeout,
        '5m',
      ),
    )
    .option('--allow-downgrade', 'install the package even on nodes that run a newer version')
    .addOption(action('undo', 'return the nodes to the versions that they had before'))
    .addOption(
      action(
        'finish',
        'once all nodes are upgraded: end the soak time now, after which --undo is no longer possible',
      ),
    )
    .addOption(action('cancel', 'give up an upgrade that has not changed a node yet'))
    .option('--no-wait', 'return as soon as the cluster has the request')
    .addOption(
      action(
        'check',
        "change nothing, and print the release notes that apply to an upgrade of this cluster to this program's release",
      ).conflicts('wait'),
    )
    .addOption(checkOutputOption())
    .addHelpText('after', HELP)
    .action(async (paths: string[], flags: UpgradeFlags & CheckFlags, command: Command) => {
      if (flags.check) return check(paths, command);
      if (command.getOptionValueSource('output') === 'cli')
        command.error('error: --output needs --check');
      return (await import('./run-upgrade.ts')).runUpgrade(nodeToChange(command), paths, flags);
    });
  upgrade.hook('preSubcommand', () => {
    const given = upgrade.options.find(
      (one) => upgrade.getOptionValueSource(one.attributeName()) === 'cli',
    );
    if (given) upgrade.error(`error: ${given.long} has no effect before a subcommand`);
  });
  clusterCommand(upgrade, 'status', 'show the state of the upgrade on each node')
    .addOption(outputOption())
    .action(async ({ output }: OutputFlags, command: Command) =>
      (await import('./progress.ts')).showStatus(nodeOf(command), output),
    );
  const keys = upgrade
    .command('keys')
    .description('manage the keys whose packages the nodes install');
  const load = () => import('./keys.ts');
  clusterCommand(keys, 'add <file>', 'trust an Ed25519 public key in PEM').action(
    async (path: string, _flags, command: Command) =>
      (await load()).addKey(path, nodeToChange(command)),
  );
  clusterCommand(keys, 'list', 'list the trusted keys')
    .addOption(outputOption())
    .action(async ({ output }: OutputFlags, command: Command) =>
      (await load()).listKeys(nodeOf(command), output),
    );
  clusterCommand(
    keys,
    'remove <key>',
    'stop trusting a key, given by its name or fingerprint',
  ).action(async (key: string, _flags, command: Command) =>
    (await load()).removeKey(key, nodeToChange(command)),
  );
  // Commander exits with 1 for a wrong flag, but with --check 1 means "a note applies". Set this
  // last, because subcommands that are added afterwards would inherit it.
  upgrade.exitOverride(({ exitCode }) => {
    if (exitCode !== 0 && upgrade.opts<CheckFlags>().check)
      process.exit(CHECK_EXIT_CODES.incomplete);
  });
}

function checkOutputOption(): Option {
  const option = outputOption();
  option.description = `with --check: ${option.description}`;
  return option;
}

async function check(paths: readonly string[], command: Command): Promise<void> {
  if (paths.length > 0)
    command.error('error: --check takes no package; unpack the package, and run its own program');
  process.exitCode = CHECK_EXIT_CODES.incomplete;
  const { runCheck } = await import('./check/run-check.ts');
  process.exitCode = CHECK_EXIT_CODES[await runCheck(command)];
}
