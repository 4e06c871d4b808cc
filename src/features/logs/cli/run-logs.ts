/** `skein logs`: asks through kubectl, and prints the answer as it arrives. */

import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { contextNamespace, kubectlFlagsOf, streamApi } from '../../../cli/cluster-access.ts';
import { sayAside } from '../../../cli/output.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import { splitLines } from '../lines/split-lines.ts';
import type { SearchKind, SearchQuery, SearchRecord } from '../protocol/search.ts';
import { AnswerText, EXIT } from './answer-text.ts';

/** Seconds before now, or a time in RFC 3339. */
export type Moment = number | string;

type Flags = {
  readonly kubeconfig?: string;
  readonly namespace?: string;
  readonly selector?: string;
  readonly container?: string;
  readonly since?: Moment;
  readonly until?: Moment;
  readonly grep?: string;
  readonly ignoreCase?: boolean;
  readonly tail?: number;
  readonly output: 'text' | 'json';
  readonly site?: string;
};

/** Large, because the `end` record lists every node that could not be asked. */
const ANSWER_LINE_BYTES_MAX = 4 * 1024 ** 2;

const SHORT_NAMES: Readonly<Record<SearchKind, string>> = {
  Pod: 'po',
  Deployment: 'deploy',
  StatefulSet: 'sts',
  DaemonSet: 'ds',
  ReplicaSet: 'rs',
  ReplicationController: 'rc',
  Job: 'job',
  CronJob: 'cj',
};

/** Runs the command, and sets the exit code. */
export async function runLogs(command: Command): Promise<void> {
  const flags = command.opts<Flags>();
  const { site, selector, container, grep, ignoreCase, tail } = flags;
  if (ignoreCase && !grep) throw new SkeinError('config-invalid', '--ignore-case needs --grep');
  const workload = workloadOf(command.args);
  const access = { ...(await kubectlFlagsOf(command)), ...(site !== undefined && { site }) };
  if (access.kubeconfig && !existsSync(access.kubeconfig)) {
    if (flags.kubeconfig)
      throw new SkeinError('config-invalid', `--kubeconfig: ${flags.kubeconfig} does not exist`);
    const remedy = 'run this as root on a replica, or give --kubeconfig';
    throw new SkeinError('config-invalid', `${access.kubeconfig} cannot be read; ${remedy}`);
  }
  const query: SearchQuery = {
    namespace: flags.namespace ?? (await contextNamespace(access)),
    ...workload,
    ...(selector && { labelSelector: selector }),
    ...(container && { container }),
    ...boundOf('since', flags.since),
    ...boundOf('until', flags.until),
    ...(grep && { grep }),
    ...(ignoreCase && { ignoreCase: 'true' }),
    ...(tail !== undefined && { tailLines: `${tail}` }),
  };
  const answer = new AnswerText(query, flags.output);
  let hasBegun = false;
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
  });
  try {
    for await (const batch of splitLines(streamApi(access, 'logs', query), ANSWER_LINE_BYTES_MAX)) {
      const text = batch.map((line) => answer.take(JSON.parse(line) as SearchRecord)).join('');
      hasBegun = true;
      // A write error means that the reader has closed the pipe, as `head` does. Stop quietly.
      if (await new Promise((resolve) => process.stdout.write(text, resolve))) return;
    }
  } catch (error) {
    if (error instanceof SyntaxError)
      throw new SkeinError('remote-failed', 'the server of the kubeconfig is no Skein node');
    if (!hasBegun) throw error;
    sayAside(`The answer is incomplete, as it broke off: ${messageOf(error)}`);
    process.exitCode = EXIT.incomplete;
    return;
  }
  const { notices, exitCode } = answer.verdict();
  for (const notice of notices) sayAside(notice);
  process.exitCode = exitCode;
}

function workloadOf(words: readonly string[]): Pick<SearchQuery, 'kind' | 'name'> {
  const parts = words.flatMap((word) => word.split('/'));
  if (parts.length === 0) return {};
  const [word = '', name, ...rest] = parts.length === 1 ? ['pod', ...parts] : parts;
  const given = word.toLowerCase().replace(/\.(apps|batch)$/, '');
  const kinds = Object.keys(SHORT_NAMES) as SearchKind[];
  const kind = kinds.find((one) =>
    [one.toLowerCase(), `${one.toLowerCase()}s`, SHORT_NAMES[one]].includes(given),
  );
  if (kind && name && rest.length === 0) return { kind, name };
  throw new SkeinError(
    'config-invalid',
    `expected a pod's name, or <kind>/<name> with one of ${kinds.join(', ').toLowerCase()}; --selector finds the pods of anything else`,
  );
}

function boundOf(name: 'since' | 'until', moment: Moment | undefined): Record<string, string> {
  if (moment === undefined) return {};
  return { [`${name}${typeof moment === 'number' ? 'Seconds' : 'Time'}`]: `${moment}` };
}
