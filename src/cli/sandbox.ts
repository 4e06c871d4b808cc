/** What the commands of `skein sandbox` do and print. */

import { once } from 'node:events';
import { callControl, controlSocketPath, readControl } from '../control/client.ts';
import { pause } from '../lab/wait.ts';
import { SkeinError } from '../lib/errors.ts';
import { codeOf, ENDINGS, runWithKubeconfig } from '../sandbox/command.ts';
import {
  chooseSandbox,
  type FoundSandbox,
  findSandboxes,
  kubeconfigIn,
} from '../sandbox/directory.ts';
import { NO_CONTAINERS } from '../sandbox/plan.ts';
import { type Killed, type Sandbox, type SandboxStatus, withSandbox } from '../sandbox/sandbox.ts';
import { formatTable, printSecret, say, sayAside } from './output.ts';

type Ending = (typeof ENDINGS)[number];

const CHANGE_DEADLINE_MS = 60_000;
const POLL_MS = 100;

/** Runs a sandbox until a signal. Standard output gets one line: the path of the kubeconfig. */
export async function runSandbox(): Promise<void> {
  await untilSignal(async (sandbox, signal) => {
    say(sandbox.kubeconfig);
    sayAside(welcomeTo(sandbox));
    if (!signal.aborted) await once(signal, 'abort');
  });
}

/** Runs the command in a sandbox of its own, passes signals on, and takes its exit code. */
export async function runInSandbox(command: readonly string[]): Promise<void> {
  const ending = await untilSignal(async ({ kubeconfig }, signal) => {
    signal.throwIfAborted();
    process.exitCode = await runWithKubeconfig(command, kubeconfig);
  });
  if (ending !== undefined) process.exitCode ??= codeOf(ending);
}

export async function awaitSandbox(timeoutSeconds: number): Promise<void> {
  const deadline = performance.now() + timeoutSeconds * 1000;
  for (;;) {
    const sandbox = await find();
    if (sandbox?.state === 'ready') return say(kubeconfigIn(sandbox.directory));
    if (performance.now() > deadline) {
      const text =
        sandbox === undefined
          ? `no sandbox of this user runs after ${timeoutSeconds} s; start: skein sandbox, or raise --timeout`
          : `the sandbox is ${sandbox.state} after ${timeoutSeconds} s; wait again, or raise --timeout`;
      throw new SkeinError('deadline-exceeded', text);
    }
    await pause(POLL_MS);
  }
}

export async function showSandbox(output: string): Promise<void> {
  const status = await readControl<SandboxStatus>(await chosen(), '/status');
  if (output === 'json') return printSecret(`${JSON.stringify(status, null, 2)}\n`);
  const rows = status.nodes.map(({ name, state, term, log }) => [name, state, term, log]);
  const table = formatTable(['NODE', 'STATE', 'TERM', 'LOG'], rows);
  printSecret(`${table}\n\nKubeconfig: ${status.kubeconfig}\nConsole:    ${status.console}\n`);
}

export async function killNode(node: string | undefined): Promise<void> {
  const { killed, leader } = await change<Killed>('/kill', node);
  say(
    leader === undefined
      ? `${killed} was killed. Without two nodes there is no quorum, and nothing can change.`
      : `${killed} was killed, and ${leader} leads. Deployments start stand-ins for its pods once it is NotReady.`,
  );
  sayAside('To start it again: skein sandbox start');
}

export async function startNodes(node: string | undefined): Promise<void> {
  const { started } = await change<{ started: string[] }>('/start', node);
  say(started.length === 0 ? 'Nothing had to be started.' : `Started ${started.join(', ')}.`);
}

/** Runs `use` in a new sandbox. Resolves with the signal that has come meanwhile, if any. */
async function untilSignal(
  use: (sandbox: Sandbox, signal: AbortSignal) => Promise<void>,
): Promise<Ending | undefined> {
  const stopping = new AbortController();
  const { signal } = stopping;
  for (const name of ENDINGS) process.on(name, () => stopping.abort(name));
  // A closed terminal or pipe must not interrupt the cleanup.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  sayAside(`Starting three nodes; ${NO_CONTAINERS}.`);
  await withSandbox({ signal, report: sayAside }, (sandbox) => use(sandbox, signal)).catch(
    (error: unknown) => {
      if (!signal.aborted) throw error;
    },
  );
  return signal.reason as Ending | undefined;
}

function welcomeTo({ kubeconfig, console }: Sandbox): string {
  return `
The sandbox is ready. Ctrl-C ends it and deletes everything.

Console: ${console}

In another terminal:
  export KUBECONFIG=${kubeconfig}
  kubectl create deployment web --image=nginx --replicas=6

Kill the leader, and watch its pods move:
  skein sandbox kill
  kubectl get pods -o wide -w

Start it again:
  skein sandbox start`;
}

async function find(): Promise<FoundSandbox | undefined> {
  const kubeconfig = process.env['KUBECONFIG'];
  return chooseSandbox(await findSandboxes(kubeconfig), kubeconfig);
}

/**
 * Returns the directory of the sandbox that the command applies to. Rejects with config-invalid
 * unless that sandbox is ready.
 */
async function chosen(): Promise<string> {
  const sandbox = await find();
  if (sandbox?.state === 'ready') return sandbox.directory;
  const text =
    sandbox === undefined
      ? 'no sandbox of this user runs; start: skein sandbox'
      : `the sandbox is ${sandbox.state}; to wait until it is ready, run: skein sandbox wait`;
  throw new SkeinError('config-invalid', text);
}

async function change<T>(path: string, node: string | undefined): Promise<T> {
  const request = { method: 'POST', path, body: { node }, deadlineMs: CHANGE_DEADLINE_MS } as const;
  return callControl(controlSocketPath(await chosen()), request);
}
