/** Decides a node's next step for one replicated volume, from its status and what the node has. Pure. */

import { isDormant } from '../../../resources/storage/deleted-volumes.ts';
import {
  COPIES_WANTED,
  type Copy,
  copiesInSync,
  copyOn,
  type Found,
  isInDoubt,
  type ReplicatedVolume,
  type VolumeSpec,
  type VolumeStatus,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { DISPUTED, isDisputed } from '../../../resources/storage/replicated/scrub.ts';
import {
  FILE_SYSTEM_FAILED,
  isFailed,
  WENT_BACK,
} from '../../../resources/storage/replicated/summary.ts';
import { isBehind, isUnrecorded } from '../kinds/generations.ts';
import { type CopyTransition, type SessionTransition, transition } from '../kinds/transitions.ts';
import { decideGeneration } from './decide-generation.ts';
import type { Disk, Local, Opened, Peer, SessionState, Step } from './steps.ts';

type Situation = Local & {
  readonly spec: VolumeSpec;
  readonly status: VolumeStatus;
  readonly copy: Copy;
};

export const MISSING = 'its file is missing, or is not the one that was in sync';
const FOREIGN = 'a volume of this name from another cluster or history is in the way';
const REJECTED = 'its node could not open it, so it is compared with the copy that works';
const IDLE: Step = { kind: 'idle' };

/**
 * The next step. `volume` must come from a linearizable read that began after the last step; it is
 * undefined if it does not exist.
 */
export function decide(volume: ReplicatedVolume | undefined, local: Local): Step {
  const { status } = volume ?? {};
  const { disk } = local;
  const copy = copyOn(status, local.node);
  const isOther = disk !== undefined && disk.volumeUid !== volume?.metadata.uid;
  if (status && isInDoubt(status, local.cluster)) {
    return reportFound(status, isOther ? { ...local, disk: undefined } : local);
  }
  if (status && disk && !isOther && isUnrecorded(status, disk.generation)) {
    // The image has a generation that the status does not list, so put the volume in doubt. If
    // `volume` is merely outdated and the branch was recorded since, this write conflicts.
    return write({ kind: 'doubt', node: local.node, found: foundOf(disk) });
  }
  if (!volume || !status || !copy || isOther) {
    if (local.session) return { kind: 'stop-session' };
    if (local.receiver) return { kind: 'stop-receiver' };
    // Keep a file that the cluster does not know of. The cluster may have been restored or
    // reverted, and the file may hold the newest data.
    if (disk?.cluster !== local.cluster || (isOther && local.absence !== 'deleted')) {
      return (copy && reportProblem(copy, FOREIGN)) ?? IDLE;
    }
    if (status && !isOther && isDisputed(status, local)) return IDLE;
    const healthy = copiesInSync(status).filter((one) => !isFailed(one));
    return isOther || healthy.length >= COPIES_WANTED ? { kind: 'delete' } : IDLE;
  }
  if (isDormant(volume, local.cluster) && !local.session && !local.receiver) return IDLE;
  const situation = { ...local, spec: volume.spec, status, copy };
  const role = status.primary?.node === local.node ? asPrimary : asSecondary;
  return stopOutdated(situation) ?? abandon(situation) ?? prepareDisk(situation) ?? role(situation);
}

/**
 * True if the session with `key` may stop waiting for `link`. `status` may be any committed status,
 * however old, because a link that has ended is never reused.
 */
export function mayRelease(status: VolumeStatus | undefined, key: string, link: number): boolean {
  if (status?.primary?.key !== key || status.epoch < link) return false;
  return status.copies.every((copy) => copy.link !== link);
}

function stopOutdated({ status, copy, disk, session, receiver }: Situation): Step | undefined {
  const { primary } = status;
  if (session) {
    const isCurrent = session.phase === 'new' || session.key === primary?.key;
    const isWanted = primary?.node === copy.node && isCurrent && session.phase !== 'dead';
    if (!isWanted) return { kind: 'stop-session' };
  }
  if (receiver) {
    const isCurrent = receiver.primaryKey === primary?.key && receiver.link === copy.link;
    if (!isCurrent || !receiver.isRunning || hasLostFile(receiver, disk))
      return { kind: 'stop-receiver' };
  }
  return undefined;
}

/** True if a daemon writes to a file that was deleted, replaced or cut short. */
function hasLostFile(daemon: Opened | undefined, disk: Disk | undefined): boolean {
  return daemon?.inode !== undefined && daemon.inode !== disk?.inode;
}

/** Why the copy must be neither used nor overwritten now. */
function problemOf({ status, copy, disk, session }: Situation): string | undefined {
  const isSameFile = disk?.id === copy.diskId;
  if (copy.state !== 'InSync') {
    if (!isDisputed(status, copy)) return undefined;
    // A missing file is reported and not allocated again, because its disk may just not be mounted
    // yet.
    return isSameFile ? DISPUTED : MISSING;
  }
  if (!isSameFile || hasLostFile(session, disk)) return MISSING;
  return isBehind(status, disk?.generation) ? WENT_BACK : undefined;
}

/**
 * Gives up the primary role if the volume is to be closed but its session is lost, and perhaps its
 * file too.
 */
function abandon({ status: { primary }, session, node }: Situation): Step | undefined {
  const isLost = primary?.node === node && primary.isClosing && session?.key !== primary.key;
  return isLost ? write({ kind: 'abandon', node }) : undefined;
}

/** The next step that prepares the copy's file. Undefined once the file is ready for use. */
function prepareDisk(situation: Situation): Step | undefined {
  const { spec, status, copy, disk, node, cluster } = situation;
  const wasInSync = copy.state === 'InSync';
  const problem = problemOf(situation);
  const report = reportProblem(copy, problem);
  if (report || problem) return report ?? IDLE;
  if (status.seededAt === undefined) {
    if (disk === undefined) return { kind: 'seed', sizeBytes: spec.sizeBytes };
    const { id: diskId, sizeBytes, createdAt: at } = disk;
    return write({ kind: 'seed', node, diskId, sizeBytes, at });
  }
  // Do not replace what is left of a damaged file until the primary has mounted another copy, which
  // proves that copy usable.
  if (disk === undefined && copy.diskId !== undefined && !status.primary?.isMounted) return IDLE;
  if (disk === undefined || disk.sizeBytes < status.deviceBytes) {
    return { kind: 'allocate', sizeBytes: status.deviceBytes };
  }
  const isStamped =
    disk.cluster === cluster && disk.epoch === status.epoch && disk.wasInSync === wasInSync;
  if (!isStamped && !situation.postponed.includes('stamp')) {
    return { kind: 'stamp', stamp: { cluster, epoch: status.epoch, wasInSync } };
  }
  if (disk.sizeBytes < spec.sizeBytes && !situation.postponed.includes('extend')) {
    return { kind: 'extend', sizeBytes: spec.sizeBytes };
  }
  return undefined;
}

function asSecondary({ status, copy, disk, receiver: running }: Situation): Step {
  const primaryKey = status.primary?.key;
  const { node, link } = copy;
  const isOutOfDate = copy.state === 'OutOfDate';
  const awaitsRetry = isOutOfDate && copy.failedAt;
  if (primaryKey === undefined || disk === undefined || awaitsRetry) return IDLE;
  if (!running) return { kind: 'start-receiver', link, primaryKey, withDigests: isOutOfDate };
  const { receiver } = running;
  const { sizeBytes } = disk;
  if (receiver.sizeBytes < sizeBytes) return { kind: 'grow-receiver', sizeBytes };
  const isKnown = copy.receiver?.key === receiver.key && copy.receiver.sizeBytes === sizeBytes;
  return isKnown ? IDLE : write({ kind: 'announce', node, link, diskId: disk.id, receiver });
}

function asPrimary(situation: Situation): Step {
  const { status, session, node } = situation;
  const { primary } = status;
  if (session === undefined) return { kind: 'new-session' };
  const { key, phase } = session;
  if (key !== primary?.key) return maybeWrite(situation, { kind: 'open', node, key }) ?? IDLE;
  if (primary.isClosing) {
    const isAtRest = phase === 'new' || phase === 'flushed';
    if (isAtRest) return write({ kind: 'close', key });
    return decideGeneration(situation, session) ?? { kind: 'unmount' };
  }
  const linking = connect(situation, session);
  if (linking) return linking;
  if (phase !== 'mounted') return { kind: 'mount' };
  const upkeep = decideGeneration(situation, session) ?? grow(situation, session);
  if (upkeep) return upkeep;
  return primary.isMounted ? catchUp(situation, session) : write({ kind: 'mounted', key });
}

/**
 * The next step that connects the session to the other copies. Undefined once the graph contains
 * every in-sync copy, and every out-of-date copy that can catch up.
 */
function connect(situation: Situation, session: SessionState): Step | undefined {
  const { status, node, unreachable } = situation;
  const { key, graph } = session;
  const sizeBytes = status.deviceBytes;
  const peers: Peer[] = [];
  for (const copy of status.copies.filter((one) => one.node !== node)) {
    const { link, receiver, problem } = copy;
    const connected = session.peers.find((peer) => peer.link === link);
    if (connected && connected.receiver.key !== receiver?.key) {
      return write({ kind: 'drop', key, link, reason: 'its receiver restarted' });
    }
    if (copy.state === 'InSync') {
      if (problem) return write({ kind: 'drop', key, link, reason: problem });
      if (copy.failure !== undefined && status.primary?.isMounted) {
        return write({ kind: 'drop', key, link, reason: REJECTED });
      }
      // Wait for the copy's receiver. The link monitor drops the copy if that takes too long.
      if (receiver === undefined) return IDLE;
    } else {
      if (receiver === undefined || receiver.sizeBytes < sizeBytes) continue;
      if (!connected && (unreachable.includes(link) || session.phase !== 'mounted')) continue;
      // If the primary's file system has failed, do not start to overwrite the other copy. An older
      // but intact copy may be worth more than the primary's.
      if (copy.progress === undefined && situation.copy.failure === FILE_SYSTEM_FAILED) continue;
      if (copy.progress === undefined) return write({ kind: 'progress', key, link, percent: 0 });
    }
    peers.push({ link, receiver });
  }
  const isSame = graph?.links.join() === peers.map(({ link }) => link).join();
  return isSame && graph.sizeBytes === sizeBytes
    ? undefined
    : { kind: 'connect', sizeBytes, peers };
}

function grow(situation: Situation, { key, grownBytes }: SessionState): Step | undefined {
  const { spec, status, disk, postponed } = situation;
  const { deviceBytes: sizeBytes } = status;
  if (status.fileSystemBytes < sizeBytes) {
    if (grownBytes === sizeBytes) return write({ kind: 'grown', key, sizeBytes });
    if (!postponed.includes('grow-file-system')) return { kind: 'grow-file-system', sizeBytes };
  }
  // After a restore, the local file may be larger than `spec.sizeBytes`, and the other copies will
  // not grow beyond the spec.
  const wantedBytes = Math.min(disk?.sizeBytes ?? 0, spec.sizeBytes);
  return maybeWrite(situation, { kind: 'grow-device', key, sizeBytes: wantedBytes });
}

function catchUp({ status }: Situation, { key, graph, caughtUp }: SessionState): Step {
  const behind = status.copies.find(
    ({ state, link }) => state === 'OutOfDate' && graph?.links.includes(link),
  );
  if (behind?.receiver === undefined) return IDLE;
  const { link, receiver } = behind;
  if (!caughtUp.includes(link)) return { kind: 'catch-up', peer: { link, receiver } };
  return write({ kind: 'caught-up', key, link, receiverKey: receiver.key });
}

/**
 * Reports what is on this node's disk while the volume is in doubt. A node that the status does not
 * list reports too, because a copy may have moved there after the backup.
 */
function reportFound(status: VolumeStatus, { node, cluster, disk }: Local): Step {
  const copy = copyOn(status, node);
  const report = copy && reportProblem(copy, disk ? undefined : MISSING);
  if (report) return report;
  const found = disk && foundOf(disk);
  // `modifiedAt` is not compared, since a session that is still running keeps changing it.
  const compared = ['diskId', 'epoch', 'wasInSync', 'sizeBytes'] as const;
  if (compared.every((field) => copy?.found?.[field] === found?.[field])) return IDLE;
  return maybeWrite({ status, cluster }, { kind: 'report', node, facts: { found } }) ?? IDLE;
}

function foundOf({ id, epoch, generation, wasInSync, sizeBytes, modifiedAt }: Disk): Found {
  return {
    diskId: id,
    epoch: Math.max(epoch, generation?.epoch ?? 0),
    wasInSync,
    sizeBytes,
    modifiedAt,
  };
}

function reportProblem(copy: Copy, problem: string | undefined): Step | undefined {
  if (copy.problem === problem) return undefined;
  return write({ kind: 'report', node: copy.node, facts: { problem } });
}

/** Undefined if the state machine would refuse `change`. */
function maybeWrite(
  { status, cluster }: Pick<Situation, 'status' | 'cluster'>,
  change: CopyTransition | SessionTransition,
): Step | undefined {
  return transition(status, change, { cluster, now: '' }) && write(change);
}

function write(change: CopyTransition | SessionTransition): Step {
  return { kind: 'write', change };
}
