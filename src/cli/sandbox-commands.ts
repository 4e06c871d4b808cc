/** `skein sandbox ...`: a cluster with simulated pods, for any user. */

import type { Command } from 'commander';
import { outputOption, seconds } from './arguments.ts';

const HELP = `
No container runs. The sandbox prints the path of its kubeconfig when it is ready, runs until Ctrl-C,
and leaves nothing. Of several sandboxes, the other commands use the one that KUBECONFIG names.`;

const HOW_TO_END =
  'To end a sandbox, press Ctrl-C in its terminal, or send SIGTERM to the process of "skein sandbox".';

const load = () => import('./sandbox.ts');

/** Adds the command and its subcommands to `program`. */
export function addSandboxCommands(program: Command): void {
  const sandbox = program
    .command('sandbox')
    .description('run three nodes with simulated pods on this machine, without root or Docker')
    .addHelpText('after', HELP)
    .action(async (_options: object, command: Command) => {
      const [word] = command.args;
      if (word !== undefined) command.error(`error: unknown command '${word}'\n${HOW_TO_END}`);
      await (await load()).runSandbox();
    });
  sandbox
    .command('run <command...>')
    .description('run a command with the KUBECONFIG of a new sandbox, and exit with its code')
    .passThroughOptions()
    .action(async (command: string[]) => (await load()).runInSandbox(command));
  sandbox
    .command('wait')
    .description('wait until a sandbox is ready, and print the path of its kubeconfig')
    .option('--timeout <duration>', 'fail after this time, in seconds or such as 2m', seconds, 60)
    .action(async ({ timeout }: { timeout: number }) => (await load()).awaitSandbox(timeout));
  sandbox
    .command('status')
    .description("show the nodes, the kubeconfig and the console's link")
    .addOption(outputOption())
    .action(async ({ output }: { output: string }) => (await load()).showSandbox(output));
  sandbox
    .command('kill [node|leader]')
    .description("kill a node's process with SIGKILL; without a name, the leader's")
    .action(async (node?: string) => (await load()).killNode(node));
  sandbox
    .command('start [node]')
    .description('start a killed node again; without a name, all of them')
    .action(async (node?: string) => (await load()).startNodes(node));
  // Set this last, because subcommands that are added afterwards would inherit it.
  sandbox.allowExcessArguments();
}
