/** `skein chaos run` and `skein chaos try`: their flags and help. */

import { type Command, InvalidArgumentError } from 'commander';
import { outputOption, percent, seconds, wholeNumber } from '../../../../cli/arguments.ts';
import { withKubeconfig } from '../../../../cli/cluster-access.ts';
import { EXIT_CODES, type RunFlags, type TryFlags } from './flags.ts';

const CODES = `
Exit codes: 0 passed, 1 not passed, 2 bad input or no verdict, 130 interrupted.`;

/** Adds the commands to `skein chaos`. */
export function addGameDayCommands(chaos: Command): void {
  gameDayCommand(chaos, 'run', 'run a GameDay, and write its report; exits with 1 unless it passes')
    .argument('<file>', 'YAML or JSON with one GameDay; - for standard input')
    .addHelpText('after', CODES)
    .action((file: string, flags: RunFlags) =>
      withExitCode((actions) => actions.runFile(file, flags)),
    );
  gameDayCommand(
    chaos,
    'try',
    'test a workload: cut off its node, kill one of its pods, kill the leader, cut and delay its dependencies; then suggest fixes',
  )
    .argument('<workload>', 'deployment/<name>, statefulset/<name> or daemonset/<name>')
    .argument('[name]', "the workload's name, if the first argument is only the kind")
    .option('--print', 'print the GameDay instead of running it')
    .option(
      '--skip <faults>',
      'leave out node, pod, leader, dependencies or a fault by its name; separated by commas',
      collectWords,
    )
    .option(
      '--dependency <service>',
      'another Service that the workload calls; may be repeated',
      collect,
    )
    .option(
      '--path <path>',
      'the HTTP path to request (default: that of its readiness probe, or /)',
    )
    .option(
      '--duration <time>',
      'how long each fault lasts, in seconds or such as 2m',
      duration,
      20,
    )
    .option(
      '--max-errors <percent>',
      'the share of requests that may fail during a fault',
      percent,
      10,
    )
    .addHelpText('after', CODES)
    .action((word: string, name: string | undefined, flags: TryFlags) =>
      withExitCode((actions) =>
        actions.tryWorkload(name === undefined ? [word] : [word, name], flags),
      ),
    );
}

function gameDayCommand(chaos: Command, name: string, about: string): Command {
  return (
    withKubeconfig(chaos.command(name).description(about))
      .option(
        '-n, --namespace <name>',
        "the namespace (default: that of the kubeconfig's context, or default)",
      )
      .option(
        '--seed <number>',
        'the same seed gives the same faults and targets (default: random)',
        wholeNumber,
      )
      .option(
        '--report-dir <path>',
        'where to write <name>.json, .xml (JUnit) and .html',
        'chaos-report',
      )
      .addOption(outputOption())
      .option('--keep', 'do not delete the finished GameDay')
      .option(
        '--logs',
        'put the last log lines of dead containers into the report (default, unless the variable CI is set)',
      )
      .option('--no-logs', 'leave log lines out of the report, as when others will read it')
      // Commander exits with 1 for a bad flag, but here 1 means that the GameDay did not pass.
      .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT_CODES.noVerdict))
  );
}

async function withExitCode(
  action: (actions: typeof import('./actions.ts')) => Promise<number>,
): Promise<void> {
  // This exit code remains if the action throws.
  process.exitCode = EXIT_CODES.noVerdict;
  process.exitCode = await action(await import('./actions.ts'));
}

function collectWords(text: string, previous: readonly string[] = []): string[] {
  return [...previous, ...text.split(',').map((word) => word.trim())];
}

function collect(text: string, previous: readonly string[] = []): string[] {
  return [...previous, text];
}

function duration(text: string): number {
  const value = seconds(text);
  if (value > 0) return value;
  throw new InvalidArgumentError('Expected at least 1s.');
}
