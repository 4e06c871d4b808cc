/**
 * Starts and stops labs. Every operation is idempotent: it compares the desired with the current
 * state and does the rest, so that an interrupted command can be run again.
 */

import { SkeinError } from '../lib/errors.ts';
import { waitNodesReady } from './await-nodes.ts';
import { bootHost, ensureSkein, setProgram } from './boot.ts';
import {
  clustersOf,
  type FurtherCluster,
  kubeconfigPath,
  MAIN_CLUSTER,
  onlyCluster,
} from './cluster-plan.ts';
import { findContainerd } from './containerd.ts';
import { releaseDataDisk } from './data-disk.ts';
import { killHost, removeCgroups } from './host.ts';
import { buildShim } from './host-faults.ts';
import { endAllIn } from './host-processes.ts';
import {
  containerdHosts,
  describeRuntimes,
  type LabDaemons,
  type OciRuntimeChoice,
  RUNTIMES,
  runtimeOf,
  valueFor,
  type WantedDaemons,
} from './host-runtime.ts';
import { writeKubeconfig } from './kubeconfig.ts';
import { endFaults, restoreFaults } from './link-faults.ts';
import type { NatSite } from './nat-plan.ts';
import {
  ensureHostLink,
  ensureSwitch,
  machineNetworks,
  removeHostLink,
  removeSwitch,
} from './network.ts';
import { labFlags } from './node-flags.ts';
import { type HostPlan, LAB_NODES_MAX, type LabFamilies, nodesOf } from './plan.ts';
import { checkRights, refuseLabElsewhere, vacateContainerCgroup } from './prerequisites.ts';
import { LabSession, nameFlag, type Report } from './session.ts';
import {
  createState,
  type DockerSetup,
  type LabState,
  planOf,
  readState,
  removeLab,
  removeRemains,
  withLabLock,
} from './state.ts';
import { ensureWitness } from './witness.ts';

export type LabUpOptions = WantedDaemons & {
  readonly name: string;
  readonly nodes: number;
  /** Further hosts, which join as untrusted workers. Default 0. */
  readonly workers?: number;
  /** Adds a host named `witness`, which runs a witness. Default false. */
  readonly witness?: boolean;
  /** Extra flags for that witness. Default none. */
  readonly witnessFlags?: readonly string[] | undefined;
  /** Extra flags for every node's `skein up`. */
  readonly flags?: readonly string[];
  /** Default bare. */
  readonly docker?: DockerSetup;
  /** Default runc, or that of the lab that exists. */
  readonly ociRuntime?: OciRuntimeChoice | undefined;
  /** Enable faults of disks and clocks; needs a C compiler. Default false. */
  readonly faults?: boolean;
  /** Gives each host of a new lab a data disk of this size. Default: they share the machine's. */
  readonly diskMib?: number;
  /** The IP families of hosts, pods and Services. Default ipv4, or those of the existing lab. */
  readonly ipFamilies?: LabFamilies | undefined;
  /** NAT routers, each with its hosts. Default none, or those of the lab that exists. */
  readonly nats?: readonly NatSite[] | undefined;
  /** Clusters beside the main one. Default none, or those of the lab that exists. */
  readonly clusters?: readonly FurtherCluster[] | undefined;
  /** Absolute path of the `skein` program of every host. Default: this one. */
  readonly program?: string | undefined;
  readonly report: Report;
};

/** Starts a lab, or completes one that is partly started. Returns the main kubeconfig's path. */
export async function labUp(options: LabUpOptions): Promise<string> {
  const { name, workers = 0, report, flags = [], docker = 'bare', faults = false } = options;
  if (options.nodes < 1 && workers > 0) {
    throw new SkeinError('config-invalid', '--nodes: workers need at least one other node');
  }
  const nodes = options.nodes + workers;
  // A larger number is refused with the lab's plan.
  const hosts = Array.from({ length: Math.min(nodes, LAB_NODES_MAX) }, (_, at) => `node${at + 1}`);
  await checkRights();
  return withLabLock(name, async () => {
    const existing = await readState(name);
    const had = existing?.ipFamilies ?? 'ipv4';
    const { ipFamilies = had } = options;
    if (had !== ipFamilies && existing) throw existsOtherwise(name, `with --ip-families ${had}`);
    if (existing) checkSameSize(existing, options);
    if (existing) checkSameRuntimes(existing, options, hosts);
    if (existing) checkSameLayout(existing, options);
    else await refuseLabElsewhere(name);
    const wanted = {
      nodes,
      workers,
      witness: options.witness === true,
      docker,
      ociRuntime: options.ociRuntime ?? 'runc',
      ...(!existing && (await daemonsOf(options, hosts))),
      faults,
      diskMib: options.diskMib,
      ipFamilies,
      nats: options.nats ?? [],
      clusters: options.clusters ?? [],
      flags: [
        ...labFlags({ diskMib: options.diskMib, ipFamilies }).map(({ flag }) => flag),
        ...flags,
      ],
    };
    const state = existing ?? (await createState(name, wanted, await machineNetworks()));
    const lab = new LabSession(name, state);
    await vacateContainerCgroup();
    if (state.faults) await buildShim(lab.plan);
    await ensureSwitch(lab.plan);
    for (const host of lab.plan.hosts) await ensureHostLink(lab.plan, host);
    await restoreFaults(lab);
    const runtimes = nodesOf(lab.plan).map(({ name: host }) => ({
      host,
      runtime: runtimeOf(state, host),
    }));
    const titles = [...new Set(runtimes.map(({ runtime }) => RUNTIMES[runtime].title))].join(
      ' or ',
    );
    const { length } = runtimes;
    report(length === 1 ? `starting ${titles}` : `${length} hosts: starting ${titles} on each`);
    await Promise.all(lab.plan.hosts.map((host) => bootHost(lab, host)));
    for (const line of describeRuntimes(runtimes, lab.state.ociRuntimes)) report(line);
    await setProgram(lab, lab.plan.hosts, options.program);
    report('starting Skein');
    const starts = clustersOf(lab.plan).map((cluster) => startCluster(lab, cluster, options));
    // Wait for all starts before reporting a failure, so that none runs on after the lab's lock is
    // released.
    await Promise.allSettled(starts);
    await Promise.all(starts);
    return kubeconfigPath(lab.plan);
  });
}

async function startCluster(
  lab: LabSession,
  cluster: string,
  { witnessFlags, report }: LabUpOptions,
): Promise<void> {
  const plan = onlyCluster(lab.plan, cluster);
  const [first, ...others] = nodesOf(plan) as [HostPlan, ...HostPlan[]];
  await ensureSkein(lab, first);
  await Promise.all(others.map((host) => ensureSkein(lab, host)));
  const witness = plan.hosts.find(({ isWitness }) => isWitness);
  if (witness) await ensureWitness(lab, witness, { flags: witnessFlags });
  const isMain = cluster === MAIN_CLUSTER;
  await waitNodesReady(plan, isMain ? report : (line) => report(`${cluster}: ${line}`));
  const { path } = await writeKubeconfig(lab, cluster);
  if (!isMain) report(`${cluster}: kubeconfig: ${path}`);
}

/** Ends all processes and removes all files of the lab; also after a crash. */
export async function labDown(name: string, report: Report): Promise<void> {
  await withLabLock(name, async () => {
    const state = await readState(name);
    if (!state) {
      await refuseLabElsewhere(name);
      await removeRemains(name);
      report(`there is no lab "${name}"`);
      return;
    }
    const lab = new LabSession(name, state);
    await Promise.all(
      lab.plan.hosts.map(async (host) => {
        await lab.look(host);
        await killHost(lab.plan, host, lab.processesOf(host));
        await removeCgroups(lab.plan, host);
      }),
    );
    const { hosts, hollowHost } = lab.plan;
    await endAllIn(hollowHost.netns);
    await endFaults(lab);
    await endAllIn(lab.plan.switchNetns);
    await Promise.all(hosts.map(releaseDataDisk));
    for (const host of [...hosts, hollowHost]) await removeHostLink(lab.plan, host);
    await removeSwitch(lab.plan);
    await removeLab(name);
    report(`lab "${name}" is gone`);
  });
}

/** Throws if the options do not fit the hosts, or if a containerd that they need is unusable. */
async function daemonsOf(options: LabUpOptions, hosts: readonly string[]): Promise<LabDaemons> {
  const { dockerds = {}, containerdStores = [] } = options;
  const containerds: Record<string, string> = {};
  for (const host of containerdHosts(options, hosts)) {
    containerds[host] = await findContainerd(valueFor(options.containerds, host));
  }
  return { dockerds, containerdStores, containerds };
}

/** Throws config-invalid unless a lab has the size asked for, with or without its added hosts. */
function checkSameSize(had: LabState, { name, nodes, workers = 0 }: LabUpOptions): void {
  if (had.nodes === nodes + workers && (had.workers ?? 0) === workers) return;
  const hosts = nodesOf(planOf(name, had));
  const hasWorkers = hosts.filter(({ isWorker }) => isWorker).length;
  if (hosts.length === nodes + workers && hasWorkers === workers) return;
  const size = `${hosts.length - hasWorkers} nodes${hasWorkers > 0 ? ` and --workers ${hasWorkers}` : ''}`;
  const growing =
    nodes + workers > hosts.length ? `, or add a host: skein lab add${nameFlag(name)}` : '';
  throw existsOtherwise(name, `with ${size}`, growing);
}

/** Throws config-invalid unless the hosts of a lab have the runtimes asked for. */
function checkSameRuntimes(had: LabState, options: LabUpOptions, hosts: readonly string[]): void {
  const { name, runtimes, containerds } = options;
  const current = Object.fromEntries(hosts.map((host) => [host, runtimeOf(had, host)]));
  for (const host of hosts) {
    if ((valueFor(runtimes, host) ?? current[host]) === current[host]) continue;
    throw existsOtherwise(name, `with --runtime ${host}=${current[host]}`);
  }
  for (const host of containerdHosts(
    { ...options, runtimes: { ...runtimes, ...current } },
    hosts,
  )) {
    const path = valueFor(containerds, host);
    if (path === undefined || path === had.containerds?.[host]) continue;
    throw existsOtherwise(name, `with another containerd on ${host}`);
  }
  const { ociRuntime = 'runc' } = had;
  if (options.ociRuntime && options.ociRuntime !== ociRuntime) {
    throw existsOtherwise(name, `with --oci-runtime ${ociRuntime}`);
  }
}

/** Throws config-invalid unless a lab has the witness, routers, clusters and Dockers asked for. */
function checkSameLayout(had: LabState, options: LabUpOptions): void {
  const { name, witness, nats, clusters, dockerds = {}, containerdStores = [] } = options;
  if ((had.witness === true) !== (witness === true)) {
    throw existsOtherwise(name, `${had.witness ? 'with' : 'without'} --witness`);
  }
  if (nats && describeNats(had.nats) !== describeNats(nats)) {
    throw existsOtherwise(name, `with ${describeNats(had.nats) || 'no NAT'}`);
  }
  if (clusters && describeClusters(had.clusters) !== describeClusters(clusters)) {
    throw existsOtherwise(name, `with ${describeClusters(had.clusters) || 'one cluster'}`);
  }
  for (const [host, path] of Object.entries(dockerds)) {
    if (had.dockerds?.[host] !== path)
      throw existsOtherwise(name, `with another dockerd on ${host}`);
  }
  for (const host of containerdStores) {
    if (!had.containerdStores?.includes(host))
      throw existsOtherwise(name, `without --containerd-store ${host}`);
  }
}

const describeNats = (sites: readonly NatSite[] = []): string =>
  sites.map(({ hosts, kind = 'cone' }) => `${hosts.join(',')} behind ${kind} NAT`).join(' and ');

const describeClusters = (clusters: readonly FurtherCluster[] = []): string =>
  clusters
    .map((one) => `--cluster ${one.name}=${one.hosts.toSorted().join(',')}`)
    .sort()
    .join(' ');

function existsOtherwise(name: string, how: string, alternative = ''): SkeinError {
  const remedy = `take it down first: skein lab down${nameFlag(name)}`;
  return new SkeinError('config-invalid', `lab "${name}" exists ${how}; ${remedy}${alternative}`);
}
