/** Reads the result of a Task from its pod. */

import { text } from 'node:stream/consumers';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import type { ContainerStreams } from '../../../../contracts/container-streams.ts';
import { withDeadline } from '../../../../lib/async.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { readsStdout, STDOUT_BYTES_MAX } from '../../kinds/task.ts';
import type { Template } from '../../kinds/workflow.ts';
import type { Observation } from './decide-workflow.ts';

/** The logs of a node's containers; undefined if the node is unknown. */
export type ReadLog = (nodeName: string) => Pick<ContainerStreams, 'logs'> | undefined;

type Context = {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly readLog: ReadLog | undefined;
};

/** Kept short, because the Workflow's other steps do not advance while the log is read. */
const LOG_TIMEOUT_MS = 10_000;

/** A result that cannot be read fails the step: a guess could take the wrong branch. */
export async function observeTask(
  context: Context,
  template: Template,
  pod: Pod,
): Promise<Observation> {
  const { name } = pod.metadata;
  const { phase, containerStatuses, message = 'its container never ended' } = pod.status ?? {};
  if (phase !== 'Succeeded' && phase !== 'Failed') return { state: 'running', name };
  const container = template.task?.container.name ?? '';
  const exitCode = containerStatuses?.find((one) => one.name === container)?.state?.terminated
    ?.exitCode;
  if (exitCode === undefined)
    return { state: 'broken', message: `pod ${name} has no result: ${message}` };
  try {
    const stdout = readsStdout(template.conditionalBranches)
      ? await readStdout(context, pod, container)
      : '';
    return { state: 'finished', name, result: { exitCode, stdout } };
  } catch (error) {
    context.signal.throwIfAborted();
    return {
      state: 'broken',
      message: `the log of pod ${name} cannot be read: ${messageOf(error)}`,
    };
  }
}

function readStdout(
  { clock, signal, readLog }: Context,
  pod: Pod,
  container: string,
): Promise<string> {
  const { namespace = '', name, uid = '' } = pod.metadata;
  const target = { namespace, pod: name, podUid: uid, container };
  const read = async (signal: AbortSignal) => {
    const streams = readLog?.(pod.spec.nodeName ?? '');
    if (streams === undefined) throw new Error('its node is unknown');
    const log = await streams.logs(target, { limitBytes: STDOUT_BYTES_MAX }, signal);
    return (await text(log)).trim();
  };
  return withDeadline(read, {
    clock,
    deadlineMs: LOG_TIMEOUT_MS,
    what: 'the log of a Task',
    signal,
  });
}
