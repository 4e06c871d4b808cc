/** The reference site in a lab: its start, and what an operator does to it. */

import { readFile, rm, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { faultsIn } from '../../src/cli/status-verdict.ts';
import { isAlive } from '../../src/faults/signals.ts';
import { releaseDataDisk } from '../../src/lab/data-disk.ts';
import type { WantedDaemons } from '../../src/lab/host-runtime.ts';
import { labUp, type Report, readState } from '../../src/lab/index.ts';
import type { LabPlan } from '../../src/lab/plan.ts';
import { onLab } from '../../src/lab/session.ts';
import { loadLab } from '../../src/lab/state.ts';
import { exists } from '../../src/lib/missing-files.ts';
import { loopDevices, loopDevicesOf } from '../e2e/replicated-volumes/processes.ts';
import { type Output, TestCluster, waitFor } from '../e2e/support/cluster.ts';
import { SKEIN } from '../e2e/support/program.ts';
import { testRuntimes } from '../e2e/support/runtimes.ts';
import { buildShopImages } from './images.ts';
import { HUB, MACHINES, NODES, ON_CONTAINERD, REPLICAS, SITE_NAME, TOPOLOGY } from './machines.ts';
import { Shop } from './observer/books.ts';
import { ensureOffice } from './office.ts';

/** How a site in another network reaches the servers outside. */
export type WaysOut = {
  /** They replace those of the office in the Bundle's values. */
  readonly values: object;
  readonly hubAddress: string;
};

export type SiteOptions = {
  /** The `skein` of all machines. Default: that of the tests. */
  readonly program?: string | undefined;
  /** The hosts of a lab that exists keep their programs, which may differ. Default false. */
  readonly keepsPrograms?: boolean;
  /** Gives a new lab the shim for faults of disks and clocks. Default false. */
  readonly faults?: boolean;
  /** Moves the new site into another network, before it joins its hub. Default: it stays. */
  readonly move?: (site: Site, office: { readonly alerts: string }) => Promise<WaysOut>;
};

/** It only ends a hang: one command may start fifty pods on a busy machine. */
export const WORK_DEADLINE_MS = 600_000;

const inCheckout = (path: string) => fileURLToPath(new URL(`../../${path}`, import.meta.url));
export const BUNDLE = inCheckout('docs/start/reference-site');
const POOL_DEFINITION = inCheckout('agents/cluster/load-balancer/address-pool-definition.yaml');

export class Site {
  readonly cluster: TestCluster;
  readonly hub: TestCluster;
  /** The lab's directory, which every host sees. */
  readonly directory: string;
  /** The pool address of the Ingress. */
  readonly shopAddress: string;
  /** This machine's address in the lab. */
  readonly localAddress: string;
  /** The CA of the shop's certificate. */
  readonly caFile: string;
  /** A line for each alert that has reached the office. */
  readonly alertsFile: string;
  readonly #loopDevices = new Map<string, string>();

  private constructor(cluster: TestCluster, hub: TestCluster, { dir, subnets }: LabPlan) {
    this.cluster = cluster;
    this.hub = hub;
    this.directory = dir;
    this.shopAddress = cluster.spareAddress(0);
    this.localAddress = subnets[0]?.uplinkAddress ?? '';
    this.caFile = `${dir}/shop-ca.crt`;
    this.alertsFile = `${dir}/office/alerts.log`;
  }

  /** Starts the lab `name`, or completes it. Resolves when the shop answers. */
  static async up(name: string, report: Report, options: SiteOptions = {}): Promise<Site> {
    const { faults = false, keepsPrograms = false } = options;
    const isNew = (await readState(name)) === undefined;
    const program = keepsPrograms && !isNew ? undefined : (options.program ?? SKEIN);
    report('starting two replicas, a witness, a worker behind NAT and a hub');
    // Another program is an earlier release, which has only Docker.
    const runtimes = isNew && program === SKEIN ? await mixedRuntimes() : {};
    await labUp({
      ...TOPOLOGY,
      ...runtimes,
      name,
      program,
      faults,
      report: (line) => report(`  ${line}`),
    });
    const { plan } = await loadLab(name);
    const site = new Site(await TestCluster.open(name), await TestCluster.open(name, 'hub'), plan);
    const office = await onLab(name, () => ensureOffice(plan));
    const waysOut = await options.move?.(site, office);
    const values = { address: site.shopAddress, ...office, ...waysOut?.values };
    await writeFile(`${plan.dir}/values.json`, JSON.stringify(values), { mode: 0o600 });
    report('joining the site to the hub, and loading the images there');
    await site.#join(waysOut?.hubAddress);
    await site.#loadImages();
    report('rolling the shop out');
    await site.kubectl('apply', '-f', POOL_DEFINITION);
    await site.skein(HUB, ...site.rollOutArguments('--wait'));
    const ca = '-o=jsonpath={.status.caCertificate}';
    await writeFile(site.caFile, await site.kubectl('get', 'certificateissuer/default', ca));
    const { books } = await site.shop();
    await waitFor('the shop to answer', () => Promise.all(books.map((book) => book.read())));
    return site;
  }

  /** The shop as its customers reach it. */
  async shop(): Promise<Shop> {
    const { shopAddress: host, localAddress } = this;
    return new Shop({ host, localAddress, ca: await readFile(this.caFile, 'utf8') });
  }

  /** The arguments of `skein` at the hub that apply the shop's Bundle. */
  rollOutArguments(...flags: string[]): string[] {
    return ['fleet', 'apply', BUNDLE, '--values', `${this.directory}/values.json`, ...flags];
  }

  /** Runs the `skein` that a machine has. */
  async trySkein(machine: string, ...args: string[]): Promise<Output> {
    const program = (await loadLab(this.cluster.name)).state.programs?.[machine] ?? SKEIN;
    return this.cluster.tryOnHost(machine, [program, ...args], WORK_DEADLINE_MS);
  }

  /** Runs `skein` on a machine; rejects with its output if it fails. */
  async skein(machine: string, ...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.trySkein(machine, ...args);
    if (code === 0) return stdout;
    throw new Error(`skein ${args.join(' ')} on ${machine}: exit ${code}\n${stdout}${stderr}`);
  }

  /** Runs kubectl against the site's leader; rejects with its output if it fails. */
  async kubectl(...args: string[]): Promise<string> {
    const host = await this.cluster.leader();
    return this.cluster.kubectl(args, { host, deadlineMs: WORK_DEADLINE_MS });
  }

  async apply(object: object): Promise<void> {
    await this.cluster.apply(JSON.stringify(object), { host: await this.cluster.leader() });
  }

  /** Lets the volumes of claims expire soon after their deletion, so that `clean` sees them go. */
  async keepBriefly(namespace: string, ...claims: string[]): Promise<void> {
    const get = ['get', '-n', namespace, 'pvc', ...claims, '-o=custom-columns=:.spec.volumeName'];
    for (const volume of (await this.kubectl(...get)).match(/pvc-\S+/g) ?? [])
      await this.kubectl('annotate', '--overwrite', `pv/${volume}`, 'skein.io/keep-deleted-for=5s');
  }

  /** Switches a machine off and empties its disks. At its next start it joins as a new one. */
  async wipe(machine: string): Promise<void> {
    await this.cluster.kill(machine, true);
    const dir = this.cluster.directory(machine);
    await releaseDataDisk({ dir });
    await rm(`${dir}/root`, { recursive: true });
  }

  /** Ends the lab's faults, and starts whatever is off, as the mains and systemd would. */
  async mend(): Promise<void> {
    await this.cluster.heal();
    for (const machine of MACHINES) await this.cluster.startHost(machine);
  }

  /** Returns those of `machines` whose Skein process exists. */
  async running(machines: readonly string[]): Promise<string[]> {
    const { hosts } = (await loadLab(this.cluster.name)).state;
    const alive = await Promise.all(machines.map((machine) => isAlive(hosts[machine]?.skein)));
    return machines.filter((_, at) => alive[at]);
  }

  /** Waits until neither replica sees a fault of a machine. The shop may still be down. */
  async healthy(): Promise<void> {
    for (const replica of REPLICAS) {
      const isHealthy = async () => {
        const faults = faultsIn(await this.cluster.report(replica));
        if (faults.length > 0) throw new Error(faults.join('; '));
        return true;
      };
      await waitFor(`${replica} to see no fault`, isHealthy, WORK_DEADLINE_MS);
    }
  }

  /** Remembers the nodes' loop devices: once one is unmounted, nothing tells whose it was. */
  async noteLoopDevices(): Promise<void> {
    for (const node of await this.running(NODES)) {
      const devices = await loopDevicesOf(await this.cluster.pid(node));
      for (const device of devices) this.#loopDevices.set(device, node);
    }
  }

  /** Counts the loop devices that `node` was seen to use, and that still exist. */
  async countLoopDevices(node: string): Promise<number> {
    await this.noteLoopDevices();
    return (await loopDevices()).filter((one) => this.#loopDevices.get(one) === node).length;
  }

  async #join(hubAddress: string | undefined): Promise<void> {
    if ((await this.kubectl('get', 'hubs', '-o=name')) !== '') return;
    const address = hubAddress === undefined ? [] : ['--address', hubAddress];
    const token = (await this.skein(HUB, 'fleet', 'token', ...address)).trim();
    const flags = ['--name', SITE_NAME, '--role', 'cluster-admin', '--access', 'view'];
    await this.skein(await this.cluster.leader(), 'fleet', 'join', token, ...flags);
  }

  async #loadImages(): Promise<void> {
    if ((await this.hub.kubectl(['get', 'bundles', '-o=name'])) !== '') return;
    const archive = `${this.directory}/images.tar`;
    await writeFile(archive, await buildShopImages());
    await this.skein(HUB, 'image', 'load', archive);
    await rm(archive);
  }
}

/** Where the tests' containerd could not be unpacked, the lab tries the machine's. */
async function mixedRuntimes(): Promise<WantedDaemons> {
  const runtimes = { [ON_CONTAINERD]: 'containerd' } as const;
  const { containerds } = testRuntimes({ runtimes });
  return (await exists(containerds?.['all'] ?? '')) ? { runtimes, containerds } : { runtimes };
}
