/** What the view depends on, and where it keeps its records. */

import { join } from 'node:path';
import type { Logger } from '../../../../../src/lib/logger.ts';
import type { Mounter } from '../mounter.ts';

export type ViewDeps = {
  readonly kubeletDir: string;
  /** The agent's directory. */
  readonly root: string;
  readonly mounter: Mounter;
  readonly log: Logger;
};

/** `<uid>/<volume>` in this directory is a symlink to the volume's place in the view. */
export function recordsIn(root: string): string {
  return join(root, 'kubelet-view');
}
