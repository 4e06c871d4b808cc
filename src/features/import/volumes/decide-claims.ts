/**
 * Decides which claims can be copied, which pods write to them, and whether a copy is final. Pure.
 */

import { skeinVersionOf } from '../../../api/discovery/version.ts';
import { humanBytes } from '../../../cli/output.ts';
import { countOf, listOf } from '../../../diagnostics/why/common/refs.ts';
import { claimsOf } from '../../../resources/common/protection.ts';
import type {
  PersistentVolumeClaim as Claim,
  Node,
  Pod,
} from '../../../resources/generated/kinds.ts';
import {
  awaitsImport,
  IMPORT_DATA,
  isImportHelper,
} from '../../../resources/storage/imported-claims.ts';
import { type ClaimCopy, SOURCE_CLAIM } from '../claim-copies.ts';
import type { Mirrored } from './files/mirror-files.ts';

const START_ANEW = 'to copy it anew, delete the claim in Skein';

/** Why the data of a claim of the old cluster cannot be copied; undefined if it can. */
export function whyNotCopied({ metadata, spec, status }: Claim): string | undefined {
  if (spec.volumeMode === 'Block')
    return 'it is a block volume, and only files are copied; copy the device with dd';
  if (metadata.deletionTimestamp) return 'it is being deleted, so no pod can mount it';
  if (awaitsImport({ metadata }))
    return 'it is itself an unfinished copy; complete the import into the old cluster first';
  if (status?.phase === 'Bound') return undefined;
  return `it is ${status?.phase ?? 'Pending'}, so there is no volume to read`;
}

/** Why a claim can be copied only once its workload has stopped; undefined for most. */
export function copyCaveat({ spec }: Claim): string | undefined {
  if (!spec.accessModes?.includes('ReadWriteOncePod')) return undefined;
  return 'it is ReadWriteOncePod, so it can be read only after its pod has stopped';
}

/** Why the claim in Skein must not be written, given its namespace's pods; undefined if it may. */
export function whyNotWritten(
  target: Claim,
  source: Claim,
  pods: readonly Pod[],
): string | undefined {
  if (!awaitsImport(target))
    return `the claim in Skein lacks ${IMPORT_DATA}: copying, so it may hold newer data; ${START_ANEW}`;
  if (target.metadata.deletionTimestamp)
    return 'the claim in Skein is being deleted; run the import again when it is gone';
  const origin = target.metadata.annotations?.[SOURCE_CLAIM];
  if (origin !== undefined && origin !== source.metadata.uid)
    return `the claim in Skein is the copy of an earlier claim of this name; ${START_ANEW}`;
  const started = podsOf(target, pods).filter(hasStarted);
  if (started.length === 0) return undefined;
  return `${namesOf(started)} has used the claim in Skein, so it may hold newer data; ${START_ANEW}`;
}

/**
 * Returns a problem if a node of Skein runs a release before 0.5.0. Such a node lets any pod mount
 * a claim whose import is unfinished.
 */
export function whyNotLocked(nodes: readonly Node[]): string | undefined {
  const old = nodes.find(({ status }) =>
    /^0\.[0-4]\./.test(skeinVersionOf(status?.nodeInfo?.kubeletVersion ?? '') ?? ''),
  );
  return (
    old && `node ${old.metadata.name} cannot keep pods off an unfinished copy; upgrade Skein there`
  );
}

/**
 * Returns a problem if the volume has files although the import has never written to it. A new
 * claim may have been bound to an existing volume with somebody else's data.
 */
export function whyNotOverwritten({ metadata, spec }: Claim, files: number): string | undefined {
  if (files === 0 || metadata.annotations?.[SOURCE_CLAIM] !== undefined) return undefined;
  const problem = `its volume in Skein, ${spec.volumeName}, has files that the import did not write`;
  return `${problem}; empty it, or give the claim another volume`;
}

/** The pods that use the claim and have not ended. A terminating pod still counts. */
export function usersOf(claim: Claim, pods: readonly Pod[]): Pod[] {
  const hasEnded = ({ status }: Pod) => status?.phase === 'Succeeded' || status?.phase === 'Failed';
  return podsOf(claim, pods).filter((pod) => !hasEnded(pod));
}

/** The pods of `usersOf` that can write to the claim. */
export function writersOf(claim: Claim, pods: readonly Pod[]): Pod[] {
  return usersOf(claim, pods).filter((pod) => !onlyReads(pod, claim.metadata.name));
}

/** `pod/a, pod/b`, each once. */
export function namesOf(pods: readonly Pod[]): string {
  return listOf([...new Set(pods.map(({ metadata }) => `pod/${metadata.name}`))]);
}

/**
 * Summarizes a copy, and decides whether it is final. `writers` are the pods that could write to
 * the old claim at the start of the copy or at its end.
 */
export function judgeCopy(
  mirrored: Mirrored,
  { writers, sentBytes }: { readonly writers: readonly Pod[]; readonly sentBytes: number },
): ClaimCopy {
  const { source, copy, hasSourceChanged } = mirrored;
  const isEqual = source.checksum === copy.checksum;
  const content = copy.files === 0 ? 'no files' : countOf(copy.files, 'file');
  const parts = [
    `${content}, ${humanBytes(copy.bytes)}, ${humanBytes(sentBytes)} sent`,
    isEqual ? `checksum ${copy.checksum.slice(0, 16)} at both ends` : 'the checksums still differ',
  ];
  if (source.specialFiles > 0) parts.push(`sockets and devices left out: ${source.specialFiles}`);
  if (writers.length > 0) parts.push(`not final, since ${namesOf(writers)} could write to it`);
  else if (hasSourceChanged) parts.push('not final, since something wrote to it meanwhile');
  const isFinal = isEqual && !hasSourceChanged && writers.length === 0;
  const warning = xattrsWarning(mirrored);
  return { isFinal, summary: parts.join('; '), ...(warning && { warning }) };
}

function xattrsWarning({ withoutXattrs, lostXattrs: lost }: Mirrored): string | undefined {
  const remedy = 'set them by hand after the move';
  if (withoutXattrs.length > 0)
    return `extended attributes, ACLs and file capabilities are not copied, since the program for them does not run in ${listOf(withoutXattrs)}; if the files have any, ${remedy}`;
  if (lost === undefined) return undefined;
  return `the volume in Skein has refused extended attributes (${lost.names.join(', ')}) of ${countOf(lost.paths, 'path')}, first at ${lost.first}; give the claim a class whose file system has them, or ${remedy}`;
}

function podsOf({ metadata }: Claim, pods: readonly Pod[]): Pod[] {
  return pods.filter((pod) => !isImportHelper(pod) && claimsOf(pod).includes(metadata.name));
}

/** The copy of a finished pod has a final phase, but has never had a node. */
function hasStarted({ spec, status }: Pod): boolean {
  if (!spec.nodeName) return false;
  const containers = [
    ...(status?.initContainerStatuses ?? []),
    ...(status?.containerStatuses ?? []),
  ];
  return (status?.phase ?? 'Pending') !== 'Pending' || containers.some((one) => one.containerID);
}

function onlyReads({ spec }: Pod, claim: string): boolean {
  const { containers, initContainers = [], ephemeralContainers = [], volumes = [] } = spec;
  const mounts = [...containers, ...initContainers, ...ephemeralContainers].flatMap(
    ({ volumeMounts = [] }) => volumeMounts,
  );
  return volumes
    .filter(({ persistentVolumeClaim: of, ephemeral }) => ephemeral || of?.claimName === claim)
    .every(
      ({ name, persistentVolumeClaim }) =>
        persistentVolumeClaim?.readOnly ||
        mounts.every((mount) => mount.name !== name || mount.readOnly),
    );
}
