/** Starts a session in the fastest mode that this machine and the other nodes allow. */

import { whyNoNbd } from '../../../../agents/node/common/kernel-nbd.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { VolumeStatus } from '../../../resources/storage/replicated/replicated-volume.ts';
import type { MonitorDeps } from './link-monitor.ts';
import type { VolumePaths } from './run-files.ts';
import { Session } from './session.ts';
import { FLUSH_MS_MAX, measureFlushMs } from './write-through.ts';

export type NewSessionDeps = MonitorDeps & {
  /** Sessions write through if a flush on the disk takes less than this. Default FLUSH_MS_MAX. */
  readonly flushMsMax?: number | undefined;
};

const OLD_NODE = 'a node runs release 0.5.0 or older, whose copies may delay parallel writes';

/** A session that cannot get an NBD device gets a loop device, and the log says why. */
export async function newSession(
  deps: NewSessionDeps,
  paths: VolumePaths,
  status: VolumeStatus | undefined,
): Promise<Session> {
  const { api, log } = deps;
  const writesThrough = await mayWriteThrough(deps, paths, status);
  const create = (usesNbd: boolean) =>
    Session.create(paths, status?.deviceBytes ?? 0, { writesThrough, usesNbd });
  const reason = api.doAllReceivers('repliesAtOnce') ? await whyNoNbd('load') : OLD_NODE;
  if (reason !== undefined) {
    log.info({ reason }, 'the volume gets a loop device');
    return create(false);
  }
  return create(true).catch((error: unknown) => {
    // A second session must not start beside the remains of one that could not be removed.
    if (Session.adopt(paths)) throw error;
    log.warn({ reason: messageOf(error) }, 'the volume gets a loop device');
    return create(false);
  });
}

async function mayWriteThrough(
  { api, log, flushMsMax = FLUSH_MS_MAX }: NewSessionDeps,
  paths: VolumePaths,
  status: VolumeStatus | undefined,
): Promise<boolean> {
  // A volume has generations only from feature level 5 on. At that level only workers can still
  // return to release 0.4.0, which cannot write through.
  if (!status?.generations || !api.doAllReceivers('writesThrough')) return false;
  const flushMs = await measureFlushMs(paths.copy);
  const writesThrough = flushMs < flushMsMax;
  log.info({ flushMs: flushMs.toFixed(2), writesThrough }, 'timed the disk');
  return writesThrough;
}
