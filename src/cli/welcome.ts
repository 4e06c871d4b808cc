/** The end of `skein up` and `skein join`: the user's kubeconfig, and the next steps. */

import { readlink } from 'node:fs/promises';
import { awaitProgress, type Patience } from '../control/await-progress.ts';
import {
  callControl,
  controlSocketPath,
  DEFAULT_DATA_DIR,
  readControl,
} from '../control/client.ts';
import { observeStart } from '../control/start-progress.ts';
import { remedyLines, twoMachinesAdvice } from '../control/two-machines.ts';
import type { NodeStatusReport } from '../control/types.ts';
import { hasSystemd, nodeProcess, serviceProcess } from '../host/node-process.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { runCommand } from '../lib/linux/command.ts';
import { shellQuote } from '../lib/shell-quote.ts';
import type { NodeConfig } from '../settings/settings.ts';
import { programName, sayAside } from './output.ts';

/**
 * When to stop waiting for Ready. These limits are shorter than those for the node's start, because
 * a node without a quorum or without its runtime keeps running but may not become Ready for a long time.
 */
const READY_PATIENCE: Patience = { quietMs: 15_000, stepMsMax: 300_000 };
/**
 * This deadline is only meant to end a hang. It is long because on a small board the node's answer,
 * or the start of a second process, can be very slow.
 */
const CALL_DEADLINE_MS = 180_000;
const TOKEN_TTL_SECONDS = 3600;
const WORKER_STEPS = {
  'Use it': 'This node is a worker and has no credentials. On a replica: skein kubeconfig',
};

/**
 * Waits until this machine's node is Ready, merges the kubeconfig and prints the next steps. Works
 * in the node's process and in another. Rejects if the node does not answer.
 */
export async function welcome(config: NodeConfig): Promise<void> {
  const { dataDir } = config;
  const pid = (await nodeProcess(dataDir)) ?? process.pid;
  const status = await waitUntilReady(dataDir, pid);
  const isService = pid === (await serviceProcess().catch(() => undefined));
  const flag = dataDir === DEFAULT_DATA_DIR ? '' : ` --data-dir ${shellQuote(dataDir)}`;
  const skein = (command: string) =>
    `${process.env['SUDO_UID'] ? 'sudo ' : ''}${programName()} ${command}${flag}`;
  const steps: Record<string, string> = {
    ...(status.role === 'worker' ? WORKER_STEPS : await replicaSteps(config, status, skein)),
    ...(hasSystemd() &&
      !isService && {
        'Run it as a service, also after a reboot': `end this command, then: ${skein('up --service')} (with the same settings)`,
      }),
    Logs: isService ? 'journalctl -u skein' : await logsOf(pid),
    'Check this machine': skein('doctor'),
  };
  const problems = status.health.flatMap(({ ok, detail }) => (ok || !detail ? [] : `: ${detail}`));
  const state = isReady(status)
    ? 'is Ready'
    : `runs, but is not Ready yet (${skein('status')})${problems[0] ?? ''}`;
  const lines = Object.entries(steps).map(
    ([title, text]) => `${title}:\n${text.trim().replace(/^/gm, '  ')}\n`,
  );
  process.stdout.write(`\nNode ${status.node} ${state}.\n\n${lines.join('')}\n`);
}

async function replicaSteps(
  config: NodeConfig,
  status: NodeStatusReport,
  skein: (command: string) => string,
): Promise<Record<string, string>> {
  const { dataDir } = config;
  const token = await firstToken(dataDir, status);
  const advice = twoMachinesAdvice(status);
  return {
    'Use it': config.writeKubeconfig
      ? await mergeKubeconfig(dataDir, skein('kubeconfig --merge'))
      : `${skein('kubeconfig --merge')}\nkubectl get nodes`,
    'Add a machine':
      token === undefined
        ? `here:  ${skein('token create')}\nthere: sudo ${programName()} join <token>`
        : `sudo ${programName()} join ${token}\nThe token is secret, and valid for an hour. Another: ${skein('token create')}`,
    ...(advice && {
      'Survive the loss of either machine': [`${advice.cause}.`, ...remedyLines(advice)]
        .join('\n')
        .replace(/\bskein(?= )/g, programName),
    }),
    ...(config.apiAddress === undefined && {
      'Keep kubectl working when this node dies':
        'start a node with --api-address <an unused address>',
    }),
    'Deploy from files': `put manifests into ${config.manifestsDir}`,
  };
}

const isReady = ({ quorum, members, node }: NodeStatusReport): boolean =>
  quorum && members.some((member) => member.node === node && member.ready === 'True');

async function waitUntilReady(dataDir: string, pid: number): Promise<NodeStatusReport> {
  const observeNode = observeStart(dataDir, pid);
  let status: NodeStatusReport | undefined;
  const observe = async () => {
    status = await readControl<NodeStatusReport>(dataDir, '/status', CALL_DEADLINE_MS);
    if (isReady(status)) return 'done';
    const progress = await observeNode();
    return progress ? { ...progress, step: 'waiting for the node to become Ready' } : 'ended';
  };
  const { kind } = await awaitProgress({ observe, show: sayAside, patience: READY_PATIENCE });
  if (kind !== 'ended' && status !== undefined) return status;
  throw new SkeinError('command-failed', 'the node ended before it was Ready; its log says why');
}

/**
 * Creates a join token to show in the next steps, but only for a cluster of one node, and only at a
 * terminal: other output may end up in a log, and the token is secret.
 */
async function firstToken(dataDir: string, status: NodeStatusReport): Promise<string | undefined> {
  if (!process.stdout.isTTY || !status.quorum || status.members.length > 1) return undefined;
  // Without a token the next steps name the command that makes one.
  const answer = await callControl<{ token: string }>(controlSocketPath(dataDir), {
    method: 'POST',
    path: '/tokens',
    body: { ttlSeconds: TOKEN_TTL_SECONDS },
    deadlineMs: CALL_DEADLINE_MS,
  }).catch(() => undefined);
  return answer?.token;
}

/**
 * Runs `skein kubeconfig --merge` in a separate process, because under sudo the merge changes its
 * process's effective user id.
 */
function mergeKubeconfig(dataDir: string, again: string): Promise<string> {
  const { execPath, execArgv, argv } = process;
  const args = [...execArgv, argv[1] ?? '', 'kubeconfig', '--merge', '--data-dir', dataDir];
  return runCommand(execPath, args, { deadlineMs: CALL_DEADLINE_MS }).catch(
    (error: unknown) => `${messageOf(error).split(': skein: ').at(-1)}\nFix that, then: ${again}`,
  );
}

async function logsOf(pid: number): Promise<string> {
  const target = await readlink(`/proc/${pid}/fd/2`).catch(() => '');
  return /^\/(?!dev\/)/.test(target)
    ? target
    : 'standard error of this command. Ctrl-C stops the node; its containers go on.';
}
