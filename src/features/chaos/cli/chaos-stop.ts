/**
 * `skein chaos stop`. It first ends this machine's faults, which works without a running Skein
 * process, and then those of the cluster.
 */

import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import { type AccessFlags, postToApi, usesKubeconfig } from '../../../cli/cluster-access.ts';
import { escapeControls, pasteableKubectl, say, sayAside } from '../../../cli/output.ts';
import { callControl, controlSocketPath } from '../../../control/client.ts';
import { dataPaths, readNodeFile } from '../../../data-directory/data-dir.ts';
import { hasCode, messageOf } from '../../../lib/errors.ts';
import { stopFaults } from '../node/stop-faults.ts';
import {
  type ChaosStopReport,
  type StoppedObject,
  withEndedAsPaused,
} from '../protocol/chaos-stop.ts';

/** Long enough for the node to ask all nodes twice, and to wait for a quorum twice. */
const DEADLINE_MS = 60_000;
/**
 * How long to wait for the local Skein process, which the end of a NodeChaos may just have
 * restarted.
 */
const RETURN_MS = 20_000;
const RETURN_POLL_MS = 250;

export async function runStop(command: Command): Promise<void> {
  const flags = command.opts<AccessFlags & { readonly output: string }>();
  const report = usesKubeconfig(command)
    ? await postToApi<ChaosStopReport>(flags, 'chaos/stop')
    : await stopFromHere(flags.dataDir);
  say(flags.output === 'json' ? JSON.stringify(report, null, 2) : describeStop(report));
  const hasFailures = report.ended.some(({ failures }) => failures.length > 0);
  if (hasFailures || report.unreached.length > 0 || report.notPaused) process.exitCode = 1;
}

export function describeStop({ ended, unreached, paused, notPaused }: ChaosStopReport): string {
  const lines = [
    ...ended.flatMap(({ node, experiment, failures }) => [
      `ended ${nameOf(experiment)} on ${node}`,
      ...failures.map((failure) => `  not undone: ${failure}`),
    ]),
    ...(ended.length === 0 ? ['no fault was found to end'] : []),
    ...paused.map((object) => `${isAborted(object) ? 'aborted' : 'paused'} ${nameOf(object)}`),
    ...unreached.map(({ node, why }) => `not reached: ${node} (${why})`),
  ];
  if (notPaused !== undefined) {
    lines.push(`not paused: ${notPaused}`);
    lines.push('Experiments may start new faults. Run this command again on a node with a quorum.');
  } else if (unreached.length > 0) {
    lines.push(
      'Faults on those nodes end within 30 s, or at once by this command on each of them.',
    );
  }
  if (paused.some((object) => object.kind !== 'NodeChaos' && !isAborted(object))) {
    lines.push(
      pasteableKubectl(
        'To resume one: kubectl annotate KIND NAME experiment.chaos-mesh.org/pause-',
      ),
    );
  }
  if (paused.some(({ kind }) => kind === 'NodeChaos')) {
    lines.push(
      'A NodeChaos that has hit its nodes does not resume: to repeat it, create it again.',
    );
  }
  // Escape control characters, because some of this text comes from untrusted workers.
  return lines.map(escapeControls).join('\n');
}

const isAborted = ({ kind }: StoppedObject): boolean => kind === 'GameDay' || kind === 'Workflow';

const nameOf = ({ kind, namespace, name }: StoppedObject): string =>
  `${kind} ${namespace === undefined ? '' : `${namespace}/`}${name}`;

async function stopFromHere(dataDir: string): Promise<ChaosStopReport> {
  const own = await stopFaults();
  // Say this now, since the request to the local node may hang, or wait for other nodes.
  if (own.length > 0) sayAside('the faults of this node were told to end; asking the other nodes');
  const mayReturn = own.some(({ experiment }) => experiment.kind === 'NodeChaos');
  const report = await askNode(dataDir, mayReturn ? RETURN_MS : 0).catch(async (error: unknown) => {
    const file = await readNodeFile(dataPaths(dataDir).cluster).catch(() => undefined);
    if (file === undefined && own.length === 0) throw error;
    const others = file?.members.filter(({ node }) => node !== file.node) ?? [];
    const why = 'this node cannot ask it';
    const unreached = [...others.map(({ node }) => ({ node, why })), { node: 'any worker', why }];
    return { ended: [], unreached, paused: [], notPaused: messageOf(error) };
  });
  // If the node reports a fault too, it has retried what could not be undone. Keep only its entry.
  const isRepeated = (fault: (typeof own)[number]) =>
    report.ended.some(
      ({ node, experiment }) =>
        node === fault.node && nameOf(experiment) === nameOf(fault.experiment),
    );
  const ended = [...own.filter((fault) => !isRepeated(fault)), ...report.ended];
  return withEndedAsPaused({ ...report, ended });
}

async function askNode(dataDir: string, patienceMs: number): Promise<ChaosStopReport> {
  const request = { method: 'POST', path: '/chaos/stop', deadlineMs: DEADLINE_MS } as const;
  for (const untilMs = performance.now() + patienceMs; ; await delay(RETURN_POLL_MS)) {
    try {
      return await callControl(controlSocketPath(dataDir), request);
    } catch (error) {
      if (!hasCode(error, 'peer-unreachable') || performance.now() >= untilMs) throw error;
    }
  }
}
