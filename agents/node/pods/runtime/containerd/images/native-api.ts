/**
 * containerd's own services, for what CRI lacks: loading, naming and exporting images, and the
 * progress of a pull. Load it with `import()`.
 */

import { randomUUID } from 'node:crypto';
import type { Clock } from '../../../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../../../src/lib/errors.ts';
import type { GrpcClient } from '../../../plugins/grpc.ts';
import type { CallOptions } from '../../../plugins/grpc-call.ts';
import { Code, hasStatus } from '../../../plugins/grpc-error.ts';
import { ContentFiles } from '../../content-files.ts';
import { CRI_NAMESPACE, type Cri } from '../cri.ts';
import { Content } from '../generated/content.generated.ts';
import { Diff } from '../generated/diff.generated.ts';
import { Images } from '../generated/images.generated.ts';
import { Introspection } from '../generated/introspection.generated.ts';
import { Leases } from '../generated/leases.generated.ts';
import { Snapshots } from '../generated/snapshots.generated.ts';

/** The options of a call in CRI's namespace. */
export type Scope = CallOptions & { readonly signal: AbortSignal };

/** containerd's garbage collection spares what calls with these options write. */
export type Lease = Scope & { readonly id: string };

/** containerd ends the lease of a killed process after this time. The longest pull takes less. */
const LEASE_MS = 7 * 3_600_000;
const RELEASE_MS = 10_000;
const SNAPSHOTTER_PLUGIN = 'io.containerd.snapshotter.v1';

export const scopeOf = (signal: AbortSignal): Scope => ({ signal, headers: CRI_NAMESPACE });

/** For `catch`: resolves with undefined if containerd answered with this status. */
export const ignoring =
  (code: Code) =>
  (error: unknown): undefined => {
    if (!hasStatus(error, code)) throw error;
  };

/** The methods reject with GrpcErrors, so run them within `call`. */
export class NativeApi {
  readonly cri: Cri;
  readonly clock: Clock;
  readonly content: GrpcClient<typeof Content>;
  readonly diff: GrpcClient<typeof Diff>;
  readonly images: GrpcClient<typeof Images>;
  readonly introspection: GrpcClient<typeof Introspection>;
  readonly leases: GrpcClient<typeof Leases>;
  readonly snapshots: GrpcClient<typeof Snapshots>;

  constructor(cri: Cri, clock: Clock) {
    this.cri = cri;
    this.clock = clock;
    this.content = cri.client(Content);
    this.diff = cri.client(Diff);
    this.images = cri.client(Images);
    this.introspection = cri.client(Introspection);
    this.leases = cri.client(Leases);
    this.snapshots = cri.client(Snapshots);
  }

  async lease(id: string, signal: AbortSignal): Promise<Lease> {
    const expiry = new Date(this.clock.nowMs() + LEASE_MS).toISOString();
    await this.leases.create(
      { id, labels: { 'containerd.io/gc.expire': expiry } },
      scopeOf(signal),
    );
    return { id, signal, headers: { ...CRI_NAMESPACE, 'containerd-lease': id } };
  }

  /** Ends a lease, if it exists. With `sync`, what only that lease has kept is deleted at once. */
  async release(lease: { id: string; sync: boolean }, signal: AbortSignal): Promise<void> {
    await this.leases.delete(lease, scopeOf(signal)).catch(ignoring(Code.NotFound));
  }

  async withLease<T>(signal: AbortSignal, work: (lease: Lease) => Promise<T>): Promise<T> {
    const lease = await this.lease(`skein-${randomUUID()}`, signal);
    try {
      return await work(lease);
    } finally {
      // A lease that cannot be ended now expires.
      const ending = { id: lease.id, sync: false };
      await this.release(ending, AbortSignal.timeout(RELEASE_MS)).catch(() => {});
    }
  }

  async contentFiles(signal: AbortSignal): Promise<ContentFiles> {
    const filters = ['type==io.containerd.content.v1'];
    const { plugins } = await this.introspection.plugins({ filters }, scopeOf(signal));
    const directory = plugins[0]?.exports['root'];
    if (directory) return new ContentFiles(directory);
    throw new SkeinError('runtime-failed', 'containerd names no directory of its content store');
  }

  /** The name of the snapshotter that CRI uses. CRI reports only that snapshotter's directory. */
  async snapshotter(signal: AbortSignal): Promise<string> {
    const [{ imageFilesystems }, { plugins }] = await Promise.all([
      this.cri.images.imageFsInfo({}, { signal }),
      this.introspection.plugins({ filters: [`type==${SNAPSHOTTER_PLUGIN}`] }, scopeOf(signal)),
    ]);
    const directory = imageFilesystems[0]?.fsId?.mountpoint ?? '';
    const found = plugins.find(
      ({ id, exports }) =>
        exports['root'] === directory || directory.endsWith(`/${SNAPSHOTTER_PLUGIN}.${id}`),
    );
    if (found) return found.id;
    throw new SkeinError('runtime-failed', `containerd names no snapshotter for "${directory}"`);
  }
}
