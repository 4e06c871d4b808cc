/** Reports the copies that a node keeps because nothing shows that their volumes were deleted. */

import { join } from 'node:path';
import type { NodeAgentContext } from '../../../../agents/node/common/node-agent.ts';
import {
  HOUSEKEEPING_FAULTS,
  standingCondition,
} from '../../../../agents/node/common/standing-condition.ts';
import { shellQuote } from '../../../lib/shell-quote.ts';

/** Takes the latest verdict on the copy of the volume `name`. */
export type NoteOrphan = (name: string, isOrphan: boolean) => void;

/** A longer message would be cut within its command. */
const NAMED_MAX = 5;

/** The report of a previous process is withdrawn only when all of `present` have a verdict. */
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
