/** Reports the copies that a node keeps because nothing shows that their volumes were deleted. */

import { join } from 'node:path';
import type { NodeAgentContext } from '../../../../agents/node/common/node-agent.ts';
import {
  HOUSEKEEPING_FAULTS,
  standingCondition,
} from '../../../../agents/node/common/standing-condition.ts';
import { shellQuote } from '../../../lib/shell-quote.ts';

/** Records whether the local copy of the volume `name` is currently an orphan. */
export type NoteOrphan = (name: string, isOrphan: boolean) => void;

/**
 * At most this many copies are named. A longer message would be truncated in the middle of the `rm`
 * command that it suggests.
 */
const NAMED_MAX = 5;

/**
 * Maintains the node condition about orphaned copies. A condition from before a restart of the
 * Skein process is cleared only after every volume in `present` has been checked.
 */
export function reportOrphans(
  agent: NodeAgentContext,
  root: string,
  present: readonly string[],
): NoteOrphan {
  const setCondition = standingCondition(agent, HOUSEKEEPING_FAULTS.copies);
  const unchecked = new Set(present);
  const orphans = new Set<string>();
  const report = (): void => {
    const names = [...orphans].sort().slice(0, NAMED_MAX);
    if (names.length > 0) {
      const paths = names.map((name) => shellQuote(join(root, name))).join(' ');
      const cause = `copies are kept of volumes of which the cluster has no record: ${names.join(', ')}`;
      const message = `${cause}; save the file "image" of each that you need, then run: rm -r ${paths}`;
      setCondition({ status: 'True', reason: 'OrphanedCopies', message });
    } else if (unchecked.size === 0) {
      const message = 'no copy of a volume is orphaned';
      setCondition({ status: 'False', reason: 'NoOrphanedCopies', message });
    }
  };
  report();
  return (name, isOrphan) => {
    if (!unchecked.delete(name) && orphans.has(name) === isOrphan) return;
    if (isOrphan) orphans.add(name);
    else orphans.delete(name);
    report();
  };
}
