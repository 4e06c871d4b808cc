/** What replicated volumes add to a replica. */

import { INTEGRITY_LEVEL, OWN_KINDS_LEVEL } from '../../consensus/versions.ts';
import { ADMINISTRATOR, mayList, type RemoteAccess } from '../../control/remote-access.ts';
import type { ReplicaExtension } from '../../extension/feature.ts';
import type { NodeBasics } from '../../extension/host.ts';
import { readMembers } from '../../membership/members.ts';
import { REPLICATED_VOLUME_PLUGINS } from './api/admission.ts';
import { volumeRoutes } from './api/control-routes.ts';
import { createReplicatedVolumesController } from './cluster/replicated/replicated-volumes-controller.ts';
import { createSnapshotDefinitionsController } from './cluster/snapshots/snapshot-definitions-controller.ts';
import { createVolumeSnapshotsController } from './cluster/snapshots/volume-snapshots-controller.ts';
import { ROLES } from './roles.ts';
import { worker } from './worker.ts';

const REMOTE_ACCESS: RemoteAccess = {
  'GET /volumes': mayList('replicatedvolumes.skein.io'),
  'POST /volumes/find': mayList('replicatedvolumes.skein.io', 'persistentvolumeclaims'),
  'POST /volumes/choose': ADMINISTRATOR,
  'POST /volumes/scrub': ADMINISTRATOR,
};

export const replica: ReplicaExtension = {
  ...worker,
  roles: ROLES,
  admission: REPLICATED_VOLUME_PLUGINS,
  stateResources: async () => [(await import('./api/state-metrics.ts')).REPLICATED],
  start(host) {
    const { core, config, client, shared } = host;
    const { store, cluster, consensus } = core;
    const hasHadLink = rememberLinks(host);
    const hasLevel = (level: number) => () => consensus.levels().level >= level;
    return {
      controlRoutes: volumeRoutes({ store, cluster, client, clock: shared.clock }),
      remoteAccess: REMOTE_ACCESS,
      controllers: ({ deps, liveness }) => [
        createSnapshotDefinitionsController(deps, { mayInstall: hasLevel(OWN_KINDS_LEVEL) }),
        createVolumeSnapshotsController(deps),
        createReplicatedVolumesController(deps, {
          hasIntegrityLevel: hasLevel(INTEGRITY_LEVEL),
          clusterId: cluster.clusterId,
          defaultTolerationSeconds: config.defaultTolerationSeconds,
          hasHadLink,
          isSuspect: (node) => liveness.presenceOf(node)?.kind !== 'present',
        }),
      ],
    };
  },
};

/** Returns a test of whether this process has had a link to a replica at any time since its start. */
function rememberLinks({ core: { mesh, store }, stops }: NodeBasics): (node: string) => boolean {
  const linked = new Set(mesh.peers().flatMap(({ peer, connected }) => (connected ? peer : [])));
  const unfollow = mesh.onPeer(({ kind, peer }) => kind === 'connected' && linked.add(peer));
  stops.add('links for volumes', async () => unfollow());
  return (name) => readMembers(store).some(({ node, peer }) => node === name && linked.has(peer));
}
