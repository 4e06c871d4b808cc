/** `skein version`. */

import { type Command, Option } from 'commander';
import { readControl } from '../control/client.ts';
import type { NodeStatusReport } from '../control/types.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { KUBERNETES_VERSION, VERSION } from '../lib/version.ts';
import { outputOption } from './arguments.ts';
import { type AccessFlags, mayUseSocket, usesKubeconfig } from './cluster-access.ts';
import { clusterCommand } from './node-access.ts';
import { say, sayAside } from './output.ts';

type Flags = AccessFlags & { readonly client?: true; readonly output: 'text' | 'json' };

const TARGET_FLAGS = ['dataDir', 'kubeconfig', 'context'];

export function addVersionCommand(program: Command): void {
  const about =
    "print the version of this command, and that of this machine's node or of the kubeconfig's server";
  clusterCommand(program, 'version', about)
    .addOption(
      new Option(
        '--client',
        'print only the version of this command, without contacting a server',
      ).conflicts(TARGET_FLAGS),
    )
    .addOption(outputOption())
    .addHelpText('after', '\nExit code: 1 if a flag names a server that does not tell its version.')
    .action(showVersions);
}

async function showVersions({ client, output }: Flags, command: Command): Promise<void> {
  const { major, minor } = KUBERNETES_VERSION;
  const kubernetesVersion = `${major}.${minor}`;
  if (output === 'text') say(`Client: ${VERSION} (Kubernetes ${kubernetesVersion})`);
  const isNamed = TARGET_FLAGS.some((flag) => command.getOptionValueSource(flag) === 'cli');
  let serverVersion: string | undefined;
  try {
    if (!client) serverVersion = await askServer(command, isNamed);
  } catch (error) {
    sayAside(`skein: the server's version is unknown: ${messageOf(error)}`);
    if (isNamed) process.exitCode = 1;
  }
  const versions = { clientVersion: VERSION, kubernetesVersion, serverVersion };
  if (output === 'json') say(JSON.stringify(versions, null, 2));
  else if (serverVersion !== undefined) say(`Server: ${serverVersion}`);
}

/** Resolves with undefined on a machine that has neither a running node nor a kubeconfig. */
async function askServer(command: Command, isNamed: boolean): Promise<string | undefined> {
  const flags = command.opts<Flags>();
  if (!usesKubeconfig(command)) {
    if (!isNamed && !mayUseSocket(flags.dataDir)) return undefined;
    return (await readControl<NodeStatusReport>(flags.dataDir, '/status')).version;
  }
  const { connect } = await import('./api/connect.ts');
  const { skeinVersionOf } = await import('../api/discovery/version.ts');
  const api = connect(flags, ['--request-timeout=5s']);
  const { gitVersion = '' } = await api.get<{ gitVersion?: string }>('/version');
  const version = skeinVersionOf(gitVersion);
  if (version !== undefined) return version;
  const problem = `the kubeconfig's server is not Skein, but Kubernetes ${JSON.stringify(gitVersion)}`;
  throw new SkeinError('remote-failed', `${problem}; choose another with --context`);
}
