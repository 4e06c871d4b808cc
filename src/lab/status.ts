/**
 * The status of a lab: running processes, and each host's report of the cluster. Changes nothing.
 */

import type { RuntimeName } from '../../agents/node/pods/ports.ts';
import { callControl } from '../control/client.ts';
import type { NodeStatusReport } from '../control/types.ts';
import type { SiteReport, WitnessReport } from '../control/witness-types.ts';
import { type HostFaults, NO_FAULTS } from '../faults/shim-control.ts';
import { isAlive } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { type FurtherCluster, kubeconfigPath, onlyCluster } from './cluster-plan.ts';
import { readFaults } from './host-faults.ts';
import { runtimeOf } from './host-runtime.ts';
import { type Difference, differencesOf } from './node-flags.ts';
import type { HostPlan, NatPlan } from './plan.ts';
import { observeProcessFaults, type ProcessFaults } from './process-faults.ts';
import { controlSocketOf, type LabSession, openLab } from './session.ts';
import type { DelayRule, HollowState, LabState } from './state.ts';

export type LabHostStatus = {
  readonly host: string;
  readonly address: string;
  readonly nat?: NatPlan;
  readonly up: boolean;
  /** Absent for the witness. */
  readonly runtime?: RuntimeName;
  readonly dockerd: boolean;
  /** Only for a host that runs containerd instead of Docker. */
  readonly containerd?: boolean;
  readonly skein: boolean;
  readonly status: NodeStatusReport | undefined;
  /** Only for the witness, while it answers. */
  readonly site?: SiteReport;
  /** Current faults of its disk and clock. */
  readonly faults: HostFaults;
  readonly processFaults: ProcessFaults;
  /** Only if its port loses packets of more than so many bytes. */
  readonly mtu?: number | undefined;
};

export type LabStatus = {
  readonly name: string;
  readonly hosts: readonly LabHostStatus[];
  /** By host, the default OCI runtime of its Docker or containerd. */
  readonly ociRuntimes?: LabState['ociRuntimes'];
  /** The flags in which the nodes differ from the product's defaults. */
  readonly differences: readonly Difference[];
  readonly cuts: LabState['cuts'];
  readonly oneWayCuts: LabState['cuts'];
  readonly delays: readonly DelayRule[];
  readonly hollow?: HollowState;
  readonly kubeconfig: string;
  /** The clusters beside the main one, if there are any. */
  readonly clusters?: readonly (FurtherCluster & { readonly kubeconfig: string })[];
};

const STATUS_DEADLINE_MS = 2000;

/** Returns the running processes and each host's report of the cluster. */
export async function labStatus(name: string): Promise<LabStatus> {
  const { plan, state } = await openLab(name);
  const hosts = await Promise.all(
    plan.hosts.map(async (host) => {
      const processes = state.hosts[host.name] ?? {};
      const runtime = runtimeOf(state, host.name);
      const skein = await isAlive(processes.skein);
      const site = skein && host.isWitness ? await siteOf(host) : undefined;
      return {
        host: host.name,
        address: host.addresses.join(','),
        ...(host.nat && { nat: host.nat }),
        up: await isAlive(processes.init),
        ...(!host.isWitness && { runtime }),
        dockerd: await isAlive(processes.dockerd),
        ...(runtime === 'containerd' && { containerd: await isAlive(processes.containerd) }),
        skein,
        status: skein ? await statusOf(host) : undefined,
        ...(site && { site }),
        faults: (await readFaults(host)) ?? NO_FAULTS,
        processFaults: await observeProcessFaults(plan, host, processes),
        mtu: state.mtus?.[host.name],
      };
    }),
  );
  const { cuts, oneWayCuts = [], delays, hollow } = state;
  const kubeconfig = kubeconfigPath(plan);
  const clusters = (state.clusters ?? []).map(({ name }) => ({
    name,
    hosts: onlyCluster(plan, name).hosts.map((host) => host.name),
    kubeconfig: kubeconfigPath(plan, name),
  }));
  return {
    name,
    hosts,
    ociRuntimes: state.ociRuntimes,
    differences: differencesOf(state),
    cuts,
    oneWayCuts,
    delays,
    ...(hollow && { hollow }),
    kubeconfig,
    ...(clusters.length > 0 && { clusters }),
  };
}

/** Returns the report of a host's Skein process, or undefined while none answers. */
export async function statusOf(host: HostPlan): Promise<NodeStatusReport | undefined> {
  return callControl<NodeStatusReport>(controlSocketOf(host), {
    method: 'GET',
    path: '/status',
    deadlineMs: STATUS_DEADLINE_MS,
  }).catch(() => undefined);
}

/** Returns the witness' report of its newest site, or undefined while there is none. */
export async function siteOf(host: HostPlan): Promise<SiteReport | undefined> {
  const request = { method: 'GET', path: '/sites', deadlineMs: STATUS_DEADLINE_MS } as const;
  const report = await callControl<WitnessReport>(controlSocketOf(host), request).catch(() => {});
  return report?.sites.find(({ state }) => state !== 'ended') ?? report?.sites[0];
}

/**
 * Returns the host of `cluster` (default: the main one) that claims leadership in the newest term.
 * Throws no-leader if none does.
 */
export async function leaderOf(lab: LabSession, cluster?: string): Promise<HostPlan> {
  const statuses = await Promise.all(
    onlyCluster(lab.plan, cluster).hosts.map(async (host) => ({
      host,
      status: await statusOf(host),
    })),
  );
  const leading = statuses
    .filter(({ status }) => status?.role === 'leader')
    .sort((a, b) => (b.status?.term ?? 0) - (a.status?.term ?? 0));
  const first = leading[0];
  if (first) return first.host;
  throw new SkeinError('no-leader', 'no host leads at the moment; see: skein lab status');
}
