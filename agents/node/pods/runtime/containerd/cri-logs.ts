/** The log files that containerd writes. CRI leaves their rotation and removal to the node. */

import { rm } from 'node:fs/promises';
import type { LogOptions } from '../../../../../src/contracts/container-streams.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import type { LogRotation } from '../options.ts';
import type { Cri } from './cri.ts';
import type { CriEvents } from './cri-events.ts';

type Deps = { readonly cri: Cri; readonly clock: Clock; readonly events: CriEvents };

export class CriLogs {
  readonly deps: Deps;

  constructor(deps: Deps, _rotation: LogRotation) {
    this.deps = deps;
  }

  async read(
    _id: string,
    _options: Omit<LogOptions, 'previous'>,
    _signal: AbortSignal,
  ): Promise<AsyncIterable<Uint8Array>> {
    throw new SkeinError('runtime-failed', 'logs cannot be read on containerd');
  }

  /** Deletes the log files of a removed container. */
  async remove(logPath: string): Promise<void> {
    if (logPath) await rm(logPath, { force: true });
  }
}
