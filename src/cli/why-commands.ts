/** `skein why`: lists the cluster's problems, and explains an object, the leader or a connection. */

import type { Command } from 'commander';
import type { Explanation, Overview } from '../contracts/diagnostics.ts';
import { callControl, controlSocketPath } from '../control/client.ts';
import type { ConnectionAnswer } from '../control/types.ts';
import { SkeinError } from '../lib/errors.ts';
import { localCommand, outputOption } from './arguments.ts';
import {
  type AccessFlags,
  askApi,
  contextNamespace,
  kubectlFlagsOf,
  PROBING_DEADLINE_MS,
  usesKubeconfig,
  withKubeconfig,
} from './cluster-access.ts';
import { describeAdvice, describeExplanation, describeProblems } from './describe-why.ts';
import { say, sayAside, sayVerbatim, toJson } from './output.ts';

type Flags = AccessFlags & {
  readonly namespace?: string;
  readonly output: string;
  readonly site?: string;
};

/** The flags, with the choice between the control socket and kubectl. */
type Asking = Flags & { readonly isRemote: boolean };
type Access = Omit<Asking, 'namespace' | 'output'>;

/** Each question's route on the control socket, and its path below /skein/v1. */
const QUESTIONS = {
  overview: { method: 'GET', path: '/overview', api: 'overview', deadlineMs: PROBING_DEADLINE_MS },
  leader: { method: 'GET', path: '/why/leader', api: 'leader/why' },
  object: {
    method: 'POST',
    path: '/why/object',
    api: 'why/object',
    deadlineMs: PROBING_DEADLINE_MS,
  },
  connection: { method: 'POST', path: '/why/connection', api: 'why/connection' },
} as const;
/**
 * The reasons for the severity Unknown that a healthy object can have permanently. They must not
 * fail a script, so the exit code is 0 for them.
 */
const NEVER_PROBED = [
  'NotProbed',
  'OtherController',
  'IngressService',
  'NoClients',
  'BackendHidden',
];
const NAMESPACE_DEFAULT = "(default: that of the kubeconfig's context, or default)";

export function addWhyCommands(program: Command): void {
  const why = localCommand(
    program,
    'why',
    'name the cause of a problem and its remedy; exits with 1 if something is wrong',
  )
    .argument('[kind]', 'a kind, <kind>/<name>, or leader; without it, all problems are listed')
    .argument('[name]', "the object's name")
    .option('-n, --namespace <name>', `the namespace of the object ${NAMESPACE_DEFAULT}`)
    .addOption(outputOption())
    // Options after `connection` are that command's.
    .enablePositionalOptions()
    .action(async (kind: string | undefined, name: string | undefined, _, command: Command) => {
      const asking = await askingOf(command);
      await (kind === undefined ? listProblems(asking) : explain(kind, name, asking));
    });
  const connection = localCommand(
    why,
    'connection',
    'name the NetworkPolicy, Service or missing endpoint that decides a connection; exits with 1 if it is refused',
  )
    .argument('<pod>', 'the pod that connects: [namespace/]name')
    .argument('<target>', '<pod, Service or address>:<port>[/tcp, /udp or /sctp]')
    .option('-n, --namespace <name>', `the namespace of the pod ${NAMESPACE_DEFAULT}`)
    .addOption(outputOption())
    .action(async (pod: string, to: string, _flags, command: Command) =>
      explainConnection(pod, to, await askingOf(command)),
    );
  for (const command of [why, connection]) {
    withKubeconfig(command).option('--site <name>', 'ask this site of the hub, through kubectl');
  }
}

/**
 * Collects the command's flags, including those typed between `why` and `connection`, and chooses
 * between the control socket and kubectl.
 */
async function askingOf(command: Command): Promise<Asking> {
  for (const [name, value] of Object.entries(command.parent?.opts() ?? {})) {
    if (command.parent?.getOptionValueSource(name) !== 'cli') continue;
    if (command.getOptionValueSource(name) !== 'cli')
      command.setOptionValueWithSource(name, value, 'cli');
  }
  const flags = command.opts<Flags>();
  if (flags.site === undefined) return { ...flags, isRemote: usesKubeconfig(command) };
  // The user's kubeconfig selects the hub, so a remedy's command that is run as printed would act
  // on the hub instead of the site.
  if (flags.output === 'text') {
    sayAside(`Asking the site ${flags.site}. Commands below are meant for it.`);
  }
  return { ...flags, ...(await kubectlFlagsOf(command)), isRemote: true };
}

function ask<T>(
  asking: Access,
  question: keyof typeof QUESTIONS,
  body?: Record<string, string>,
): Promise<T> {
  const { api, ...route } = QUESTIONS[question];
  if (asking.isRemote) return askApi<T>(asking, api, body);
  return callControl<T>(controlSocketPath(asking.dataDir), { ...route, ...(body && { body }) });
}

/** Asks this machine's node, or with `isRemote` the kubeconfig's server. */
export function askOverview(asking: Access): Promise<Overview> {
  return ask(asking, 'overview');
}

async function namespaceOf(asking: Asking): Promise<string> {
  return asking.namespace ?? (asking.isRemote ? contextNamespace(asking) : 'default');
}

async function listProblems(asking: Asking): Promise<void> {
  const { down, problems, problemCount, unobserved, settingAdvice, isComplete } =
    await askOverview(asking);
  const answer = {
    ...(down && { down }),
    problems,
    problemCount,
    ...(unobserved && { unobserved }),
    ...(settingAdvice && { settingAdvice }),
  };
  const found = describeProblems(answer, { isFiltered: asking.isRemote && !isComplete });
  const text = settingAdvice ? `${found}\n\n${describeAdvice(settingAdvice)}` : found;
  sayVerbatim(asking.output === 'json' ? toJson(answer) : text);
  if (down || problemCount > 0 || unobserved?.missedCount) process.exitCode = 1;
}

async function explain(word: string, name: string | undefined, asking: Asking): Promise<void> {
  const answer = await (word === 'leader' && name === undefined
    ? ask<Explanation>(asking, 'leader')
    : ask<Explanation>(asking, 'object', {
        ...parseObject(word, name),
        namespace: await namespaceOf(asking),
      }));
  sayVerbatim(asking.output === 'json' ? toJson(answer) : describeExplanation(answer));
  const isBeyondProbes = answer.severity === 'unknown' && NEVER_PROBED.includes(answer.reason);
  if (answer.severity !== 'ok' && !isBeyondProbes) process.exitCode = 1;
}

async function explainConnection(pod: string, to: string, asking: Asking): Promise<void> {
  const from = pod.includes('/') ? pod : `${await namespaceOf(asking)}/${pod}`;
  const answer = await ask<ConnectionAnswer>(asking, 'connection', { from, to });
  const line = `${answer.allowed ? 'allowed' : 'refused'}: ${answer.reason}`;
  say(asking.output === 'json' ? JSON.stringify(answer) : line);
  if (!answer.allowed) process.exitCode = 1;
}

function parseObject(word: string, second: string | undefined): { kind: string; name: string } {
  const [kind, name, ...rest] = [...word.split('/'), ...(second === undefined ? [] : [second])];
  if (kind && name && rest.length === 0) return { kind, name };
  throw new SkeinError(
    'config-invalid',
    'expected <kind> <name> or <kind>/<name>, as in: skein why pod web-0 -n shop',
  );
}
