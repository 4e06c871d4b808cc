/** `skein status`. Scripts poll it, so `main.ts` loads it without the other commands. */

import { type Command, Option } from 'commander';
import type { ApiError } from '../api/status.ts';
import type { PathsReport } from '../contracts/paths.ts';
import { callControl, controlSocketPath, readControl } from '../control/client.ts';
import type { NodeStatusReport } from '../control/types.ts';
import { hasCode, messageOf } from '../lib/errors.ts';
import { localCommand, outputOption } from './arguments.ts';
import {
  type AccessFlags,
  askApi,
  PROBING_DEADLINE_MS,
  usesKubeconfig,
  withKubeconfig,
} from './cluster-access.ts';
import { describeStatus } from './describe.ts';
import { say, toJson } from './output.ts';
import { type CheckedStatus, faultsIn, outagesAmong } from './status-verdict.ts';

type StatusFlags = AccessFlags & {
  readonly output?: string;
  readonly check?: true;
  readonly paths?: string | true;
};

type PrepareToPrint = (text: string) => Promise<void>;

/** Exit codes of `skein status`, for scripts and service managers. */
const EXIT_UNWELL = 1;
const EXIT_NOT_RUNNING = 3;

/** Adds the command to `program`. `prepare` is awaited before a report is printed as text. */
export function addStatusCommand(program: Command, prepare?: PrepareToPrint): void {
  const about =
    'show the cluster as this node sees it: members, Raft leader and term, revision, health';
  withKubeconfig(localCommand(program, 'status', about))
    .addOption(outputOption())
    .option(
      '--check',
      `exit with ${EXIT_UNWELL} also for a lost voter, a failing node, an outage or a check that warns`,
    )
    .addOption(
      new Option(
        '--paths [node]',
        'show instead how each node, or one, reaches the others: direct or relayed and why, round trips',
      ).conflicts('check'),
    )
    .addHelpText(
      'after',
      `\nExit code: 0 the node's own checks pass, ${EXIT_UNWELL} one failed, ${EXIT_NOT_RUNNING} no node runs here or answers kubectl.`,
    )
    .action((flags: StatusFlags, command: Command) =>
      showStatus(flags, command, async (text) => {
        if (flags.output !== 'json') await prepare?.(text);
        say(text);
      }),
    );
}

async function showStatus(
  flags: StatusFlags,
  command: Command,
  print: (text: string) => Promise<void>,
) {
  const isRemote = usesKubeconfig(command, { isOfThisNode: true });
  if (flags.paths !== undefined)
    return print(await reportPaths(flags, isRemote).catch(noteNotRunning));
  const status = await askStatus(flags, isRemote)
    .catch(noteNotRunning)
    .catch(async (error: unknown) => {
      if (isRemote) throw error;
      const { explainRefusal } = await import('../data-directory/lasting-refusal.ts');
      throw (await explainRefusal(flags.dataDir)) ?? error;
    });
  await print(flags.output === 'json' ? JSON.stringify(status, null, 2) : describeStatus(status));
  const isUnwell = flags.check ? faultsIn(status).length > 0 : status.health.some(({ ok }) => !ok);
  if (isUnwell) process.exitCode = EXIT_UNWELL;
}

async function askStatus(flags: StatusFlags, isRemote: boolean): Promise<CheckedStatus> {
  const status = await (isRemote
    ? askApi<NodeStatusReport>(flags, 'status')
    : readControl<NodeStatusReport>(flags.dataDir, '/status'));
  // Without a quorum the objects are stale, and the check fails anyway.
  if (!flags.check || !status.quorum) return status;
  const { askOverview } = await import('./why-commands.ts');
  const outages: string[] = [];
  try {
    // A worker lacks most objects, so the replica that it is connected to counts the outages.
    if (status.role === 'worker')
      return await readControl(flags.dataDir, '/status/check', PROBING_DEADLINE_MS);
    const { problems, unobserved } = await askOverview({ ...flags, isRemote });
    outages.push(...outagesAmong(problems));
    // Through the API, the overview covers only the objects that the user may get. So also ask the
    // server for its count of all outages.
    const counted = isRemote
      ? await askApi<NodeStatusReport>(flags, 'status', { check: 'true' })
      : status;
    return { ...counted, outages, ...(unobserved && { unobserved }) };
  } catch (error) {
    return { ...status, outages: [...outages, `the outages are unknown: ${messageOf(error)}`] };
  }
}

async function reportPaths(flags: StatusFlags, isRemote: boolean): Promise<string> {
  const body = typeof flags.paths === 'string' ? { node: flags.paths } : {};
  const report = await (isRemote
    ? askApi<PathsReport>(flags, 'paths', body)
    : callControl<PathsReport>(controlSocketPath(flags.dataDir), {
        method: 'POST',
        path: '/paths',
        body,
      }));
  const { describePaths } = await import('./describe-paths.ts');
  return flags.output === 'json' ? toJson(report) : describePaths(report);
}

function noteNotRunning(error: unknown): never {
  const isUnauthorized = hasCode(error, 'api-status') && (error as ApiError).status.code === 401;
  if (hasCode(error, 'peer-unreachable') || isUnauthorized) process.exitCode = EXIT_NOT_RUNNING;
  throw error;
}
