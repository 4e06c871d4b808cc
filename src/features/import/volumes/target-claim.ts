/** Reads and annotates the claim in Skein, and rejects if the import must not write to it. */

import { CLAIMS } from '../../../extension/portable.ts';
import { SkeinError } from '../../../lib/errors.ts';
import type { PersistentVolumeClaim as Claim } from '../../../resources/generated/kinds.ts';
import type { ClaimPair } from '../claim-copies.ts';
import type { Cluster } from '../clusters/cluster.ts';
import { pathOf } from '../clusters/resources.ts';
import { whyNotWritten } from './decide-claims.ts';
import { listPods } from './workload-of.ts';

/** The claim in Skein as it is now. */
export async function readClaim(target: Cluster, claim: Claim): Promise<Claim> {
  const path = pathOf({ resource: CLAIMS, object: claim });
  return (await target.send<Claim>({ method: 'GET', path })).body;
}

/** As `readClaim`, but rejects unless the import may write to it. */
export async function writableTarget(target: Cluster, pair: ClaimPair): Promise<Claim> {
  const claim = await readClaim(target, pair.target);
  const pods = await listPods(target, claim.metadata.namespace ?? '');
  refuse(whyNotWritten(claim, pair.source, pods));
  return claim;
}

/** Adds annotations to the claim. Rejects if the claim has been deleted and recreated. */
export async function annotate(target: Cluster, claim: Claim, annotations: object): Promise<void> {
  const body = { metadata: { uid: claim.metadata.uid, annotations } };
  await target.send({ method: 'PATCH', path: pathOf({ resource: CLAIMS, object: claim }), body });
}

/** Throws config-invalid if there is a reason. */
export function refuse(why: string | undefined): void {
  if (why !== undefined) throw new SkeinError('config-invalid', why);
}
