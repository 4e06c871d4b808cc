/** The workloads that the loss of one machine leaves without a Ready pod, with their pods' fates. */

import { EvictionLimiter } from '../../../agents/cluster/node-lifecycle/eviction-limiter.ts';
import {
  nodesWithData,
  replicatedVolumeOfClaim,
  type StorageView,
} from '../../../agents/cluster/scheduler/storage.ts';
import { isNodeReady } from '../../../agents/common/host-state.ts';
import { areMostNodesLost } from '../../../agents/common/stand-ins.ts';
import { endsStep, type Steps } from '../../lib/event-loop/time-budget.ts';
import { asLost, findFailingJobs, staysOnMachine } from './observe-departure.ts';
import { Rescheduling } from './rescheduling.ts';
import { type Census, podOf, type Resident, stoppedBy } from './take-census.ts';
import { type Casualty, type Fate, type Obstacle, type Replica, staysDown } from './types.ts';

export type Site = Replica & { readonly census: Census; readonly storage: StorageView };

type Question = {
  /** The machine that dies. */
  readonly name: string;
  readonly keepsQuorum: boolean;
  /** Pods that the user may not see are left out, but compete for the nodes all the same. */
  readonly isVisible: (casualty: Casualty) => boolean;
};

type Fates = ReadonlyMap<Resident, Fate>;

export function* findCasualties(site: Site, question: Question): Steps<Casualty[]> {
  const { name, keepsQuorum, isVisible } = question;
  const fates = yield* (keepsQuorum ? withQuorum : withoutQuorum)(site, name);
  // A machine that needs no simulation has no other step, and a cluster may have thousands.
  yield;
  const stopped = stoppedBy(new Set(fates.keys()));
  const casualties: Casualty[] = [];
  for (const [resident, fate] of fates) {
    const { workload, isServing } = resident;
    // A Job that fails is lost together with its pods on the other machines.
    const failsJob = fate.kind === 'stays-down' && fate.obstacle.reason === 'JobFails';
    const counts = isServing && !fate.isFollower && (failsJob || stopped.has(workload));
    const pod = counts ? podOf(resident, site) : undefined;
    const casualty = pod && { workload: workload.ref, pod, fate };
    if (casualty && isVisible(casualty)) casualties.push(casualty);
    yield;
  }
  return casualties;
}

function* withQuorum(site: Site, machine: string): Steps<Fates> {
  const { snapshot, byNode, lowestPriority } = site.census;
  const [host, residents = []] = [snapshot.node(machine), byNode.get(machine)];
  const failingJobs = yield* findFailingJobs(residents, site);
  // This spares most machines of a large cluster the simulation.
  const mayPreempt = residents.some(
    ({ info }) => info.priority > lowestPriority && !staysOnMachine(info.pod),
  );
  const stopsAny = failingJobs.size > 0 || stoppedBy(new Set(residents)).size > 0;
  if (host === undefined || !(mayPreempt || stopsAny)) return new Map();
  const lost = asLost(host.node);
  const others = snapshot.nodes().flatMap((one) => (one === host ? [] : one.node));
  const all = [lost, ...others];
  const loss = {
    ...site,
    lost,
    failingJobs,
    survivors: others.filter(isNodeReady),
    isEvictionHeld: new EvictionLimiter().permit(lost, all, 0).kind === 'zone-unhealthy',
    areMostNodesLost: areMostNodesLost(all),
  };
  return yield* new Rescheduling(site.census, loss).play();
}

/** Nothing is replaced without a quorum, and some pods of the other machines stop too. */
function* withoutQuorum({ census, storage }: Site, machine: string): Steps<Fates> {
  const reason = census.snapshot.nodeCount === 1 ? 'OnlyMachine' : 'NoQuorum';
  const obstacleOf = ({ node, hasLease, info }: Resident): Obstacle | undefined => {
    if (node === machine) return { reason };
    if (hasLease) return { reason: 'LeaseWithoutQuorum' };
    // A write needs both copies until the cluster has recorded that one is out of date.
    const key = info.claims.find((one) => {
      const name = replicatedVolumeOfClaim(one, storage);
      return name !== undefined && nodesWithData(storage.replicatedVolume(name)).includes(machine);
    });
    const claim = key?.slice(key.indexOf('/') + 1);
    return claim === undefined ? undefined : { reason: 'VolumeWithoutQuorum', claim };
  };
  const fates = new Map<Resident, Fate>();
  for (const resident of census.residents.values()) {
    const obstacle = obstacleOf(resident);
    if (obstacle) fates.set(resident, staysDown(obstacle));
    if (resident.info.claims.length > 0 || endsStep()) yield;
  }
  return fates;
}
