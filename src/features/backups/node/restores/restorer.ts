/** What a node does for each kind of task. */

import { SkeinError } from '../../../../lib/errors.ts';
import { unreachable } from '../../../../lib/invariant.ts';
import type { Fill, RestoreOrder, TaskResult } from '../../protocol/restore-orders.ts';
import { fillVolume } from '../common/fill-volume.ts';
import { volumeDirectory } from '../common/volume-directory.ts';
import { Jobs, type JobsComponents } from './jobs.ts';
import type { Reader } from './reader.ts';

export type RestorerComponents = JobsComponents & {
  readonly node: string;
  readonly volumesDir: string;
  /** Undefined on a worker. */
  readonly reader: Reader | undefined;
  /** Calls `Reader.archive` on another node. */
  readonly archiveFrom: (
    node: string,
    fill: Fill,
    signal: AbortSignal,
  ) => AsyncGenerator<Uint8Array>;
};

/** Creates the jobs that perform a node's tasks. */
export function createRestorer(components: RestorerComponents): Jobs {
  return new Jobs(components, (order, signal) => perform(components, order, signal));
}

async function perform(
  { node, volumesDir, reader, archiveFrom }: RestorerComponents,
  { restore, task }: RestoreOrder,
  signal: AbortSignal,
): Promise<TaskResult> {
  if (task.kind === 'volume') {
    const { restoreUid, volume, attempt, root, entries, source, mayRead } = task;
    const fill = { restore, restoreUid, volume, attempt };
    const directory = await volumeDirectory(volumesDir, volume);
    if (reader && (mayRead || source === node))
      await reader.fill(fill, { node, directory }, signal);
    else
      await fillVolume(
        directory,
        { root, saved: { entries }, archive: archiveFrom(source, fill, signal) },
        signal,
      );
    return {};
  }
  if (reader === undefined) {
    throw new SkeinError(
      'config-invalid',
      `${node} is a worker; name a replica in repository.node`,
    );
  }
  switch (task.kind) {
    case 'run':
      return reader.chooseRun(restore, signal);
    case 'objects':
      return reader.restoreObjects(restore, signal);
    case 'image':
      await reader.loadImage(restore, task.image, signal);
      return {};
    default:
      return unreachable(task);
  }
}
