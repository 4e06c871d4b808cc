/** Mutants of the state machine of replicated volumes, and of a node's decisions. */

import type { Mutant } from '../mutants.ts';
import { DECIDE, TRANSITIONS } from './world.ts';

const editing =
  (file: string) =>
  (name: string, find: string, replace: string): Mutant => ({
    name: `volume: ${name}`,
    edits: [{ file, find, replace }],
    world: 'volume',
  });
const status = editing(TRANSITIONS);
const node = editing(DECIDE);

/** All mutants; each must break a law under some seed. */
export const volumeMutants: readonly Mutant[] = [
  status('a copy that is out of date is promoted', "copy?.state !== 'InSync' ||", '!copy ||'),
  status('copies stay in sync after a crash', 'status.isDirty ? onlyInSync', 'false ? onlyInSync'),
  status('a dropped copy stays in sync', 'outOfDate(change.reason, now)', '{}'),
  status(
    'a lost session counts as closed',
    'node ? withoutSession(status) :',
    'node ? { ...withoutSession(status), isDirty: undefined } :',
  ),
  status(
    'a choice leaves the other copies in sync',
    'onlyInSync(withoutSession(status), node, others)',
    'withoutSession(status)',
  ),
  status('a choice forgets that the volume grew', 'copy.found?.sizeBytes ?? 0', '0'),
  status('the device grows before its copies', ' || peers.some(isTooSmall)', ''),
  status('a copy that moved after the backup is not offered', 'joined || status', 'status'),
  node('a replaced session releases its links', 'status?.primary?.key !== key ||', '!status ||'),
  node('a status from before a link releases it', ' || status.epoch < link', ''),
  node(
    'a promoted node keeps its receiver',
    '  if (receiver) {',
    '  if (receiver && primary?.node !== copy.node) {',
  ),
  node(
    'a session starts without a copy in sync',
    'if (receiver === undefined) return IDLE;',
    'if (receiver === undefined) continue;',
  ),
  node('a copy is in sync without a catch-up', '!caughtUp.includes(link)', 'false'),
  node('a volume is closed without a flush', "phase === 'new' || phase === 'flushed'", 'true'),
  node('a wiped disk counts as in sync', '!isSameFile || hasLostFile', 'hasLostFile'),
  node('an older image counts as in sync', 'isBehind(status, disk?.generation)', 'false'),
  status('a choice disowns the branches before it', 'fromEpoch: epoch', 'fromEpoch: 0'),
  node('a restored status is obeyed', 'status && isInDoubt(status, local.cluster)', 'false'),
  node(
    'a node deletes a copy that is out of use',
    '!copy || isOther',
    '!copy || isOther || (status.isProvisioned && !status.primary)',
  ),
];
