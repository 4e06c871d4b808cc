/** Decides when the primary writes a new generation into its volume. Pure. */

import type {
  VolumeSpec,
  VolumeStatus,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { branchOf, hasBranch, isOlder } from '../kinds/generations.ts';
import type { Local, SessionState, Step } from './steps.ts';

type Situation = Pick<Local, 'postponed'> & {
  readonly spec: VolumeSpec;
  readonly status: VolumeStatus;
};

/**
 * Matches the ext4 option `data=journal`, with which no generations are written. With that option,
 * fsync writes data only to the journal. The block on disk is updated later, and a journal replay
 * can overwrite it with older data.
 */
const JOURNALS_DATA = /(^|,)data=journal(,|$)/;

/**
 * The next of the steps `branch`, `advance` and `advanced`; undefined if the generation is current.
 * The session's graph must have every copy in sync.
 */
export function decideGeneration(
  { spec, status, postponed }: Situation,
  { key, phase, advanced }: SessionState,
): Step | undefined {
  const { generations, primary } = status;
  if (!generations || phase !== 'mounted' || postponed.includes('advance')) return undefined;
  if (spec.mountOptions?.some((option) => JOURNALS_DATA.test(option))) return undefined;
  const branch = branchOf(status, key);
  if (!hasBranch(generations, branch)) return { kind: 'write', change: { kind: 'branch', key } };
  const isLast = primary?.isClosing === true;
  if (advanced?.generation.epoch === branch.epoch) {
    const { generation } = advanced;
    if (isOlder(generations.current, generation)) {
      return { kind: 'write', change: { kind: 'advanced', key, generation } };
    }
    if (isLast ? advanced.isLast : !advanced.isOutdated) return undefined;
  }
  const count = (generations.current?.count ?? 0) + 1;
  return { kind: 'advance', generation: { ...branch, count }, isLast };
}
