/** Applies an image's layers to snapshots, of which containerd makes the containers' file systems. */

import { hash, randomUUID } from 'node:crypto';
import { SkeinError } from '../../../../../../src/lib/errors.ts';
import { Code } from '../../../plugins/grpc-error.ts';
import { ignoring, type Lease, type NativeApi } from './native-api.ts';
import type { Target } from './records.ts';

export type Layer = {
  /** The digest of the uncompressed layer, as the image's configuration lists it. */
  readonly diffId: string;
  readonly blob: Target;
};

export type Unpacked = {
  readonly snapshotter: string;
  /** The snapshot with all layers; '' for an image without layers. */
  readonly top: string;
};

/** For each layer, the name of the snapshot with that layer and all below it: OCI's ChainID. Pure. */
export function chainIds(diffIds: readonly string[]): string[] {
  const chain: string[] = [];
  for (const diffId of diffIds) {
    const below = chain.at(-1);
    chain.push(below ? `sha256:${hash('sha256', `${below} ${diffId}`)}` : diffId);
  }
  return chain;
}

/**
 * Makes the snapshots that are missing; the lease keeps them. Rejects if a layer's content is not
 * what the configuration says.
 */
export async function unpack(
  api: NativeApi,
  layers: readonly Layer[],
  lease: Lease,
): Promise<Unpacked> {
  const snapshotter = await api.snapshotter(lease.signal);
  const chain = chainIds(layers.map(({ diffId }) => diffId));
  for (const [at, { diffId, blob }] of layers.entries()) {
    const name = chain[at] ?? '';
    // The lease comes first, so that a snapshot that is found is not collected afterwards.
    const resource = { id: name, type: `snapshots/${snapshotter}` };
    await api.leases.addResource({ id: lease.id, resource }, lease);
    if (await api.snapshots.stat({ snapshotter, key: name }, lease).catch(ignoring(Code.NotFound)))
      continue;
    const key = `skein-unpack-${randomUUID()}`;
    const parent = chain[at - 1] ?? '';
    const { mounts } = await api.snapshots.prepare({ snapshotter, key, parent }, lease);
    // A loaded image cannot be pulled again, so its files must survive a power cut. Each layer is
    // synced before its commit, because a later load reuses every snapshot that it finds.
    const { applied } = await api.diff.apply({ diff: blob, mounts, syncFs: true }, lease);
    if (applied?.digest !== diffId) throw wrongLayer(diffId, applied?.digest);
    await api.snapshots
      .commit({ snapshotter, key, name }, lease)
      .catch(ignoring(Code.AlreadyExists));
  }
  return { snapshotter, top: chain.at(-1) ?? '' };
}

export function wrongLayer(diffId: string, found: string | undefined): SkeinError {
  const text = `the image is damaged: its layer ${diffId} has the digest ${found}`;
  return new SkeinError('runtime-failed', text);
}
