/** Copies the data of one claim, or brings its copy up to date. README.md has the rules. */

import { CLAIMS } from '../../../extension/portable.ts';
import type { PersistentVolumeClaim as Claim, Node } from '../../../resources/generated/kinds.ts';
import type { ClaimCopy, ClaimPair, CopyTask } from '../claim-copies.ts';
import { listPath } from '../clusters/resources.ts';
import { copyFiles } from './copy-files.ts';
import { copyCaveat, namesOf, usersOf, whyNotCopied, whyNotLocked } from './decide-claims.ts';
import { type HelperPod, withHelperPod } from './helper-pod.ts';
import { readerSpecs, writerSpec } from './helper-specs.ts';
import { readerNode } from './node-of-data.ts';
import { readerImage } from './reader-image.ts';
import { refuse, writableTarget } from './target-claim.ts';
import { listOwners, listPods, workloadOf } from './workload-of.ts';

/** Rejects with a SkeinError that names cause and remedy. The helper pods are gone in any case. */
export async function copyClaim(task: CopyTask, pair: ClaimPair): Promise<ClaimCopy> {
  const { namespace = '', name } = pair.source.metadata;
  refuse(whyNotCopied(pair.source));
  refuse(whyNotLocked(await task.target.list<Node>('/api/v1/nodes')));
  const target = await writableTarget(task.target, pair);
  const users = usersOf(pair.source, await listPods(task.source, namespace));
  const nodeName = await readerNode(task, { source: pair.source, target }, users);
  const caveat = copyCaveat(pair.source);
  if (caveat && users.length > 0)
    return { isFinal: false, summary: `not copied yet: ${caveat} (${namesOf(users)})` };

  const image = task.image ?? (await readerImage(task.source));
  const oldWorkload = workloadOf(name, await listOwners(task.source, namespace));
  const workload = workloadOf(name, await listOwners(task.target, namespace)) ?? oldWorkload;
  const claims = await task.target.list<Claim>(listPath('v1', CLAIMS, namespace));
  const { signal, report } = task;
  const reader: HelperPod = {
    cluster: task.source,
    claim: pair.source,
    specs: readerSpecs(pair.source, { image, nodeName, workload: oldWorkload }),
    imageRemedy: `give --copy-image an image with busybox that the nodes have, in place of ${image}`,
    signal,
    report,
  };
  const writer: HelperPod = {
    cluster: task.target,
    claim: target,
    specs: [writerSpec(target, workload, claims)],
    imageRemedy: 'run skein doctor on its node',
    signal,
    report,
  };
  return withHelperPod(reader, (source) =>
    withHelperPod(writer, (copy) => copyFiles(task, pair, { source, copy })),
  );
}
