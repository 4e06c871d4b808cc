/**
 * Copies the files of a claim once both helper pods run. Stops if the claim in Skein may no longer
 * be written.
 */

import { humanBytes } from '../../../cli/output.ts';
import { sleep } from '../../../lib/async.ts';
import { systemClock } from '../../../lib/clock.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { type ClaimCopy, type ClaimPair, type CopyTask, SOURCE_CLAIM } from '../claim-copies.ts';
import { judgeCopy, whyNotOverwritten, whyNotWritten, writersOf } from './decide-claims.ts';
import { mirrorFiles, type Totals } from './files/mirror-files.ts';
import type { Volumes } from './files/take-steps.ts';
import { differsByNode } from './node-of-data.ts';
import { annotate, readClaim, refuse, writableTarget } from './target-claim.ts';
import { listPods } from './workload-of.ts';

const PROGRESS_MS = 30_000;
const LOCK_POLL_MS = 1000;

/** Rejects with a SkeinError that names cause and remedy. */
export async function copyFiles(
  task: CopyTask,
  pair: ClaimPair,
  volumes: Volumes,
): Promise<ClaimCopy> {
  const { namespace = '', name } = pair.source.metadata;
  const claim = await writableTarget(task.target, pair);
  if (await differsByNode(task.target, claim)) {
    const problem = `its hostPath volume in Skein, ${claim.spec.volumeName}, is another folder on each node`;
    refuse(`${problem}; give that volume a nodeAffinity`);
  }
  const writersNow = async () => writersOf(pair.source, await listPods(task.source, namespace));
  const writersBefore = await writersNow();
  let sentBytes = 0;
  const progress = setInterval(
    () => task.report(`${namespace}/${name}: comparing and copying, ${humanBytes(sentBytes)} sent`),
    PROGRESS_MS,
  );
  const stop = new AbortController();
  void stopWhenUnlocked(task, pair, stop);
  const mirrored = await mirrorFiles(volumes, {
    signal: AbortSignal.any([task.signal, stop.signal]),
    beforeChange: (copy) => markAsCopy(task, pair, copy),
    onSent: (bytes) => {
      sentBytes += bytes;
    },
  }).finally(() => {
    clearInterval(progress);
    stop.abort();
  });
  await writableTarget(task.target, pair);
  return judgeCopy(mirrored, { writers: [...writersBefore, ...(await writersNow())], sentBytes });
}

/**
 * Aborts the copy if the claim in Skein may no longer be written. A copy may take hours, during
 * which a user or another run may unlock the claim for its workloads. A failed read is ignored,
 * because `copyFiles` checks the claim again before it returns a result.
 */
async function stopWhenUnlocked({ target }: CopyTask, pair: ClaimPair, stop: AbortController) {
  while (!stop.signal.aborted) {
    const claim = await readClaim(target, pair.target).catch(() => undefined);
    const why = claim && whyNotWritten(claim, pair.source, []);
    if (why) stop.abort(new SkeinError('config-invalid', why));
    await sleep(LOCK_POLL_MS, systemClock, stop.signal).catch(() => {});
  }
}

async function markAsCopy({ target }: CopyTask, pair: ClaimPair, { files }: Totals): Promise<void> {
  const claim = await writableTarget(target, pair);
  refuse(whyNotOverwritten(claim, files));
  await annotate(target, claim, { [SOURCE_CLAIM]: pair.source.metadata.uid });
}
