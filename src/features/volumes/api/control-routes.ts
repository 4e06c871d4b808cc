/** The control routes through which a node serves `skein volume`. */

import { isConflict } from '../../../client/errors.ts';
import type { Client } from '../../../client/types.ts';
import type { ControlRoutes } from '../../../control/server.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { collect, runYielding } from '../../../lib/event-loop/time-budget.ts';
import { invariant } from '../../../lib/invariant.ts';
import {
  readVolumes,
  type VolumeReader,
  volumeContext,
} from '../../../membership/stored-volumes.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
} from '../../../resources/generated/kinds.ts';
import { isDeleted } from '../../../resources/storage/deleted-volumes.ts';
import {
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import type { VolumeReport } from '../../../resources/storage/replicated/report.ts';
import { objectKey, REPLICATED_VOLUMES_PREFIX, resourcePrefix } from '../../../store/keys.ts';
import type { Store, StoreReader } from '../../../store/types.ts';

type Components = VolumeReader & {
  readonly store: Pick<Store, 'readBarrier'>;
  readonly client: Pick<Client, 'updateStatus'>;
};

const CONFLICTS_MAX = 5;

const loadReport = () => import('../../../resources/storage/replicated/report.ts');

/** Returns the routes. Only those that change a volume need a quorum. */
export function volumeRoutes(components: Components): ControlRoutes {
  const { clock } = components;
  const context = volumeContext(components);
  return {
    'GET /volumes': async () => {
      const { reportVolume } = await loadReport();
      const reports = readVolumes(components).map((volume) => reportVolume(volume, context));
      return { volumes: await runYielding(collect(reports), clock) };
    },
    'POST /volumes/find': async ({ name }) =>
      (await loadReport()).reportVolume(findVolume(components, String(name)), context),
    'POST /volumes/choose': (request) => choose(components, request),
    'POST /volumes/scrub': ({ name }) => requestScrub(components, String(name)),
  };
}

async function choose(
  components: Components,
  request: Readonly<Record<string, unknown>>,
): Promise<VolumeReport> {
  const { store, client, clock } = components;
  const { refuseChoice, reportVolume } = await loadReport();
  const { transition } = await import('../kinds/transitions.ts');
  const [name, node] = [String(request['name']), String(request['node'])];
  const context = volumeContext(components);
  const changed = new SkeinError(
    'config-invalid',
    `${name} has changed since it was shown, so no copy was chosen; repeat the command`,
  );
  await store.readBarrier();
  const volume = findVolume(components, name);
  if (volume.metadata.resourceVersion !== request['resourceVersion']) throw changed;
  // Check again although the resourceVersion matches: a node may have come back since the report
  // was shown, and that does not change the volume object.
  const force = request['force'] === true;
  const refusal = refuseChoice(reportVolume(volume, context), node, { force });
  if (refusal !== undefined) throw new SkeinError('config-invalid', refusal);
  const at = { cluster: context.cluster, now: new Date(clock.nowMs()).toISOString() };
  const status = volume.status && transition(volume.status, { kind: 'choose', node }, at);
  invariant(status !== undefined, 'a choice that is not refused is allowed', { name, node });
  const written = await client
    .updateStatus(REPLICATED_VOLUMES, { ...volume, status })
    .catch((error: unknown) => Promise.reject(isConflict(error) ? changed : error));
  return reportVolume(written, context);
}

/** Requests a scrub. If a scrub is already queued or running, no second one is started. */
async function requestScrub(components: Components, name: string): Promise<VolumeReport> {
  const { store, client, clock } = components;
  const { refuseScrub, reportVolume } = await loadReport();
  const { transition } = await import('../kinds/transitions.ts');
  const context = volumeContext(components);
  for (let conflicts = 0; ; conflicts++) {
    await store.readBarrier();
    const volume = findVolume(components, name);
    const refusal = refuseScrub(reportVolume(volume, context));
    if (refusal !== undefined) throw new SkeinError('config-invalid', refusal);
    if (volume.status?.generations === undefined) {
      const why =
        'a scrub needs feature level 5, which the cluster reaches by itself when every node runs this release';
      throw new SkeinError('config-invalid', why);
    }
    const at = { cluster: context.cluster, now: new Date(clock.nowMs()).toISOString() };
    const status = transition(volume.status, { kind: 'request-scrub' }, at) ?? volume.status;
    try {
      await client.updateStatus(REPLICATED_VOLUMES, { ...volume, status });
      return reportVolume({ ...volume, status }, context);
    } catch (error) {
      if (!isConflict(error) || conflicts === CONFLICTS_MAX) throw error;
    }
  }
}

/**
 * `name` is a volume's name or `namespace/claim`. Throws config-invalid if there is no such volume,
 * or if it is deleted.
 */
function findVolume({ store, cluster }: VolumeReader, name: string): ReplicatedVolume {
  const isClaim = name.includes('/');
  const found = store.get(`${REPLICATED_VOLUMES_PREFIX}/${isClaim ? volumeOf(store, name) : name}`);
  const volume = found?.object as ReplicatedVolume | undefined;
  if (volume && isDeleted(volume, cluster.clusterId)) {
    const remedy = `to bring it back: skein volume undelete ${volume.metadata.name}`;
    throw new SkeinError('config-invalid', `${name} is deleted; ${remedy}`);
  }
  if (volume) return volume;
  const what = isClaim ? `claim "${name}" with a replicated volume` : `replicated volume "${name}"`;
  throw new SkeinError(
    'config-invalid',
    `there is no ${what}; give a volume or namespace/claim from: skein volume list`,
  );
}

/**
 * Returns the name of the ReplicatedVolume of the claim `namespace/name`. It does not search by
 * `spec.owner`: a retained volume still names its deleted claim there, and may serve another claim.
 */
function volumeOf(store: StoreReader, claimKey: string): string {
  const key = `${resourcePrefix('', 'persistentvolumeclaims')}${claimKey}`;
  const claim = store.get(key)?.object as PersistentVolumeClaim | undefined;
  const name = claim?.spec.volumeName;
  if (name === undefined) return claim ? `pvc-${claim.metadata.uid}` : '';
  const volume = store.get(objectKey({ group: '', plural: 'persistentvolumes', name }));
  return (volume?.object as PersistentVolume | undefined)?.spec.csi?.volumeHandle ?? name;
}
