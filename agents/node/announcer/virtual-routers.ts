/** Makes keepalived and the nftables rules match a list of announcements. Both outlive the process. */

import { existsSync } from 'node:fs';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { sleep } from '../../../src/lib/async.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { hostCidr } from '../../../src/lib/ip.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { findProgram } from '../../../src/lib/linux/find-program.ts';
import type { Daemon } from '../common/daemon.ts';
import { hostAddresses } from '../common/host-addresses.ts';
import {
  removeTables,
  TableSyncer,
  type TableSyncerDeps,
} from '../common/nftables/table-syncer.ts';
import { keepalivedConfig } from './keepalived-config.ts';
import { type Announcement, deviceFor, type VirtualRouter } from './plan.ts';
import { GUARD_TABLE, guardFragment, LEASE_TABLE, leaseFragment } from './rules.ts';

export type VirtualRoutersDeps = TableSyncerDeps & { readonly daemon: Daemon };

const KEEPALIVED = { program: 'keepalived', package: 'keepalived' };
const FLAGS = ['--dont-fork', '--vrrp', '--log-console', '--no-syslog'];
/**
 * The file that lists the routers whose addresses may be on a device. The next node process reads
 * it to clean up.
 */
const RECORD = 'routers.json';
const CONFIG = 'keepalived.conf';
const CHILD_PID = 'vrrp.pid';
/** keepalived signals neither its start nor the end of a reload. */
const POLL_MS = 50;
const WAIT_MS_MAX = 2000;

/** Calls must not overlap. */
export class VirtualRouters {
  readonly #deps: VirtualRoutersDeps;
  readonly #nodeAddresses: readonly string[];
  #tables: { readonly guard: TableSyncer; readonly lease: TableSyncer } | undefined;
  /** The configuration that this process has had keepalived read. */
  #loaded: string | undefined;
  /** The routers of that configuration. */
  #running: readonly VirtualRouter[] = [];

  constructor(deps: VirtualRoutersDeps, nodeAddresses: readonly string[]) {
    this.#deps = deps;
    this.#nodeAddresses = nodeAddresses;
  }

  /**
   * Applies the list and repairs any drift; an empty one removes everything. Returns descriptions
   * of partial failures. Rejects with prerequisite-missing or network-failed.
   */
  async sync(announcements: readonly Announcement[]): Promise<string[]> {
    const previous = await this.recorded();
    const { routers, problems } = await this.#place(announcements, previous);
    if (routers.length === 0) {
      await this.#stop(previous);
      return problems;
    }
    findProgram(KEEPALIVED);
    const kept = new Set(routers.map(placeOf));
    const obsolete = previous.filter((router) => !kept.has(placeOf(router)));
    // An address is guarded from before keepalived may add it until it has left the device.
    let hasLeases = await this.#protect([...routers, ...obsolete]);
    await this.#configure(keepalivedConfig(routers, this.#deps.daemon.directory));
    this.#running = routers;
    if (obsolete.length > 0) {
      await this.#waitUntil(async () => (await presentOf(obsolete)).length === 0);
      await deleteAddresses(obsolete);
      hasLeases = await this.#protect(routers);
    }
    const noLeases =
      'the egress rules were refused (they need Linux 5.16): if keepalived freezes, two nodes answer for its addresses';
    return hasLeases ? problems : [...problems, noLeases];
  }

  /** The routers of the last sync, also that of an earlier process. */
  async recorded(): Promise<readonly VirtualRouter[]> {
    return JSON.parse((await this.#read(RECORD)) || '[]');
  }

  /** The addresses that this node holds, or takes when nobody else advertises them. */
  candidacies(): readonly string[] {
    if (this.#deps.daemon.pid() === undefined) return [];
    // networkInterfaces() lists only devices that have a carrier.
    const devices = networkInterfaces();
    return this.#running.filter(({ device }) => device in devices).map(({ address }) => address);
  }

  async #place(announcements: readonly Announcement[], previous: readonly VirtualRouter[]) {
    const routers = new Map<string, VirtualRouter>();
    const problems: string[] = [];
    const host = announcements.length > 0 ? await hostAddresses() : [];
    for (const announcement of announcements) {
      const { address } = announcement;
      const before = previous.find((router) => router.address === address);
      const device = deviceFor(address, host, this.#nodeAddresses) ?? before?.device;
      if (before === undefined && host.some((entry) => entry.address === address)) {
        const source = announcement.isApi ? '--api-address' : 'its AddressPool';
        problems.push(`${address} is an address of this host; remove it from ${source}`);
      } else if (device === undefined) {
        problems.push(`no device is in the subnet of ${address}, or has the node's address`);
      } else routers.set(address, { ...announcement, device });
    }
    return { routers: [...routers.values()], problems };
  }

  /** Records the routers and applies their rules; false if only the guard is in place. */
  async #protect(routers: readonly VirtualRouter[]): Promise<boolean> {
    await this.#write(RECORD, JSON.stringify(routers));
    this.#tables ??= {
      guard: new TableSyncer(this.#deps, GUARD_TABLE),
      // No `ruleHealth` for the lease table: addresses are announced without it, and `sync` itself
      // reports that it is missing.
      lease: new TableSyncer({ ...this.#deps, ruleHealth: undefined }, LEASE_TABLE),
    };
    const { guard, lease } = this.#tables;
    await guard.verify();
    if (!(await guard.apply(new Map([['all', guardFragment(routers)]])))) {
      throw new SkeinError('network-failed', 'nftables refused the rules for pool addresses');
    }
    await lease.verify();
    return lease.apply(new Map([['all', leaseFragment(routers)]]));
  }

  async #configure(config: string): Promise<void> {
    const { daemon } = this.#deps;
    const files = { 'use-file': CONFIG, pid: 'keepalived.pid', vrrp_pid: CHILD_PID };
    const paths = Object.entries(files).map(([flag, file]) => `--${flag}=${this.#path(file)}`);
    await this.#write(CONFIG, config);
    const outcome = await daemon.ensure({ ...KEEPALIVED, args: [...FLAGS, ...paths] });
    // Wait for keepalived's VRRP child process: until that runs, a SIGHUP would be missed.
    const isUp = await this.#waitUntil(
      async () => daemon.pid() !== undefined && (await this.#read(CHILD_PID)) !== '',
    );
    const pid = daemon.pid();
    if (!isUp || pid === undefined) {
      this.#loaded = undefined;
      throw new SkeinError('network-failed', `keepalived does not run: ${daemon.lastOutput()}`);
    }
    if (outcome === 'adopted' && config !== this.#loaded) process.kill(pid, 'SIGHUP');
    this.#loaded = config;
  }

  async #stop(previous: readonly VirtualRouter[]): Promise<void> {
    const { daemon, nftables, ruleHealth } = this.#deps;
    ruleHealth?.settled(GUARD_TABLE);
    if (!existsSync(daemon.directory)) return;
    this.#tables = undefined;
    await daemon.stop();
    await deleteAddresses(previous);
    await removeTables(nftables, [GUARD_TABLE, LEASE_TABLE]);
  }

  async #waitUntil(condition: () => Promise<boolean>): Promise<boolean> {
    for (let ms = 0; ms < WAIT_MS_MAX; ms += POLL_MS) {
      if (await condition()) return true;
      await sleep(POLL_MS, this.#deps.clock);
    }
    return false;
  }

  #path(file: string): string {
    return join(this.#deps.daemon.directory, file);
  }

  #read(file: string): Promise<string> {
    return readFile(this.#path(file), 'utf8').catch(() => '');
  }

  async #write(file: string, text: string): Promise<void> {
    await mkdir(this.#deps.daemon.directory, { recursive: true, mode: 0o700 });
    await writeFile(this.#path('next'), text, { mode: 0o600 });
    await rename(this.#path('next'), this.#path(file));
  }
}

const placeOf = ({ address, device }: Pick<VirtualRouter, 'address' | 'device'>): string =>
  `${address} ${device}`;

async function presentOf(routers: readonly VirtualRouter[]): Promise<VirtualRouter[]> {
  const present = new Set((await hostAddresses()).map(placeOf));
  return routers.filter((router) => present.has(placeOf(router)));
}

/**
 * Deletes those addresses of the routers that are still on a device, as they are after keepalived
 * was killed.
 */
async function deleteAddresses(routers: readonly VirtualRouter[]): Promise<void> {
  for (const { address, device } of await presentOf(routers)) {
    await runCommand('ip', ['address', 'delete', hostCidr(address), 'dev', device]);
  }
}
