/** Copies the data of a claim through `volumes/`, and finally unlocks the claim for pods. */

import { CLAIMS } from '../../extension/portable.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../resources/generated/kinds.ts';
import { IMPORT_DATA } from '../../resources/storage/imported-claims.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { ClaimPair, CopyTask } from './claim-copies.ts';
import type { Cluster } from './clusters/cluster.ts';
import { listPath, pathOf, refOf, VOLUMES } from './clusters/resources.ts';
import type { PendingClaim } from './plan/cut-over.ts';
import { MANAGER } from './plan/record.ts';
import { protectionsOf } from './plan/storage.ts';
import type { ClaimReport } from './report.ts';
import { copyClaim } from './volumes/copy-claim.ts';
import { copyCaveat, whyNotCopied } from './volumes/decide-claims.ts';
import { readClaim } from './volumes/target-claim.ts';

const SUMMARIES: Readonly<Record<PendingClaim['data'], string>> = {
  copied: 'its files are copied',
  shared: 'its files stay on their server, where Skein mounts them',
  none: 'it has no volume yet, and so no data',
  taken:
    'Skein has a claim of this name that the import did not make; delete that one if you need none of its data',
};

/** What a run would do with the claim. */
export function plannedClaim({ claim, data }: PendingClaim): ClaimReport {
  const ref = { ...refOf({ resource: CLAIMS, object: claim }), data };
  const problem = data === 'copied' ? whyNotCopied(claim) : undefined;
  const caveat = data === 'copied' ? copyCaveat(claim) : undefined;
  const state = problem || data === 'taken' ? 'failed' : 'planned';
  return { ...ref, state, summary: problem ?? caveat ?? SUMMARIES[data] };
}

/**
 * Copies the claim's data. `live` is the claim in Skein. A failed copy is returned in the report,
 * but an abort by the signal rejects.
 */
export async function fillClaim(
  task: CopyTask,
  pending: PendingClaim,
  live: KubeObject | undefined,
): Promise<ClaimReport> {
  const planned = plannedClaim(pending);
  if (planned.state === 'failed') return planned;
  if (live === undefined) return { ...planned, state: 'failed', summary: 'Skein has refused it' };
  if (pending.data !== 'copied') return { ...planned, state: 'final' };
  try {
    const pair = { source: pending.claim, target: live as PersistentVolumeClaim };
    const { isFinal, ...told } = await copyClaim(task, pair);
    await protectVolume(task, pair);
    return { ...planned, state: isFinal ? 'final' : 'behind', ...told };
  } catch (error) {
    if (task.signal.aborted || !(error instanceof SkeinError)) throw error;
    return { ...planned, state: 'failed', summary: error.message };
  }
}

/** Gives the claim's new volume the settings that protect the data on its old volume. */
async function protectVolume({ source, target }: CopyTask, pair: ClaimPair): Promise<void> {
  const pathFor = ({ spec }: PersistentVolumeClaim) =>
    spec.volumeName && `${listPath('v1', VOLUMES)}/${encodeURIComponent(spec.volumeName)}`;
  const [oldPath, path] = [pathFor(pair.source), pathFor(await readClaim(target, pair.target))];
  // A claim whose copy has not begun has no volume yet.
  if (!oldPath || !path) return;
  const read = async (cluster: Cluster, path: string) =>
    (await cluster.send<PersistentVolume>({ method: 'GET', path })).body;
  const body = protectionsOf(await read(source, oldPath), await read(target, path));
  if (body) await target.send({ method: 'PATCH', path, query: { fieldManager: MANAGER }, body });
}

/** Marks the claim as complete. From now on pods may mount it, and no run writes to its volume. */
export async function releaseClaim(target: Cluster, claim: PersistentVolumeClaim): Promise<void> {
  await target.send({
    method: 'PATCH',
    path: pathOf({ resource: CLAIMS, object: claim }),
    query: { fieldManager: MANAGER },
    body: { metadata: { annotations: { [IMPORT_DATA]: 'complete' } } },
  });
}
