/** Measures mounted PersistentVolumes by NodeGetVolumeStats, so that no scrape waits for a driver. */

import { type Reconciler, runReconciler } from '../../../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../../../src/client/types.ts';
import type { PersistentVolumeDetails } from '../../../../../src/contracts/node-details.ts';
import { entropyRandom } from '../../../../../src/lib/random.ts';
import { type VolumeUsage, VolumeUsage_Unit } from '../../plugins/generated/csi.generated.ts';
import { grpcMessageOf } from '../../plugins/grpc-error.ts';
import type { OperationDeps } from './operations.ts';
import type { CsiMount } from './requests.ts';

/** The kubelet's volumeStatsAggPeriod. */
const PERIOD_MS = 60_000;
const TIMEOUT_MS = 15_000;

type Deps = OperationDeps & { readonly mountsOf: (name: string) => readonly CsiMount[] };

export class VolumeStats {
  readonly #deps: Deps;
  readonly #latest = new Map<string, PersistentVolumeDetails>();
  readonly #reconciler: Reconciler;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#reconciler = runReconciler({
      ...deps,
      name: 'csi-stats',
      logger: deps.log,
      random: entropyRandom(),
      watches: [],
      reconcile: (name) => this.#measure(name),
    });
  }

  /** Measures the volume with this unique name now, and periodically while it is mounted. */
  refresh(name: string): void {
    this.#reconciler.add(name);
  }

  all(): readonly PersistentVolumeDetails[] {
    return [...this.#latest.values()];
  }

  async #measure(name: string): Promise<ReconcileResult> {
    const { drivers, records, mountsOf, log } = this.#deps;
    const [mount] = mountsOf(name);
    const driver = mount?.persistent && drivers.find(mount.source.driver);
    if (!mount || !driver?.can('GET_VOLUME_STATS')) {
      this.#latest.delete(name);
      return { kind: 'done' };
    }
    const request = {
      volumeId: mount.source.volumeHandle,
      volumePath: mount.targetPath,
      stagingTargetPath: records.get(name)?.stagingPath ?? '',
    };
    try {
      const { usage } = await driver.call((node, options) =>
        node.nodeGetVolumeStats(request, { ...options, timeoutMs: TIMEOUT_MS }),
      );
      this.#latest.set(name, detailsOf(mount.name, usage));
    } catch (error) {
      this.#latest.delete(name);
      log.debug({ volume: mount.name, error: grpcMessageOf(error) }, 'NodeGetVolumeStats failed');
    }
    return { kind: 'again', afterMs: PERIOD_MS };
  }
}

function detailsOf(name: string, usage: readonly VolumeUsage[]): PersistentVolumeDetails {
  const read = (unit: 'BYTES' | 'INODES', field: 'total' | 'available' | 'used'): number =>
    Number(usage.find((one) => one.unit === VolumeUsage_Unit[unit])?.[field] ?? 0);
  const disk = {
    capacityBytes: read('BYTES', 'total'),
    availableBytes: read('BYTES', 'available'),
    usedBytes: read('BYTES', 'used'),
    inodes: read('INODES', 'total'),
    inodesFree: read('INODES', 'available'),
  };
  return { name, bytes: disk.usedBytes, files: read('INODES', 'used'), disk };
}
