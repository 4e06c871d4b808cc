/** Passes the orders of all clusters to the machine's one installer. See README.md. */

import { callControl } from '../../../control/client.ts';
import type { SiteReport } from '../../../extension/host.ts';
import type { Clock } from '../../../lib/clock.ts';
import { KeyedMutex } from '../../../lib/keyed-mutex.ts';
import { INSTALLER_SOCKET, WITNESS_DATA_DIR } from '../../../witness/service-paths.ts';
import { THIS_MACHINE } from '../node/upgrades/machine.ts';
import { isPackaged } from '../node/upgrades/preflight.ts';
import {
  type InstallerOrder,
  type InstallerReport,
  isUnderWay,
  type Preparation,
} from '../protocol/installer.ts';
import { TRUST_REMEDY, trustedKeyFiles } from './trusted-keys.ts';

/** The machine's installer, as the witness sees it. */
export type InstallerAccess = {
  /** Why the machine has no installer; undefined if it has one. */
  absence(): Promise<Preparation | undefined>;
  send(order: InstallerOrder): Promise<InstallerReport>;
};

type Components = {
  readonly clock: Clock;
  readonly installer: InstallerAccess;
  readonly sites: () => readonly SiteReport[];
};

type PackageOrder = Extract<InstallerOrder, { action: 'prepare' | 'install' }>;

/**
 * How long the lease lasts after an order. It is longer than a leader's pause between two orders.
 */
const LEASE_MS = 120_000;
const BUSY: Preparation = { phase: 'Working', message: 'another cluster upgrades it' };
const NEEDED = failed(
  'WitnessNeeded',
  'another cluster has lost a node and needs its vote; see "skein witness list" there',
);

export class UpgradeRelay {
  readonly #components: Components;
  readonly #mutex = new KeyedMutex();
  /**
   * The site that may use the installer now. Without this lease, the orders of two sites for the
   * same package would keep restarting each other's work.
   */
  #lease: { readonly site: string; readonly endMs: number } | undefined;

  constructor(components: Components) {
    this.#components = components;
  }

  /** As `Installers.send`, for an order from a replica of `site`. */
  async obey(site: string, order: InstallerOrder, signal: AbortSignal): Promise<InstallerReport> {
    const { architecture, node } = THIS_MACHINE;
    const preparation = await this.#components.installer.absence();
    if (preparation) return { version: node.version, architecture, packages: [], preparation };
    const release = await this.#mutex.take('installer', signal);
    const report = await this.#pass(site, order).finally(release);
    return this.#seenBy(site, { ...report, version: node.version, packages: [] });
  }

  async #pass(site: string, given: InstallerOrder): Promise<InstallerReport> {
    const { installer, clock } = this.#components;
    const before = await installer.send({ action: 'report' });
    if (given.action === 'report' || given.action === 'fetch') return before;
    const order = { ...given, id: `${site}-${given.id}` };
    const { installation } = before;
    const isLeased =
      this.#lease !== undefined &&
      this.#lease.site !== site &&
      clock.monotonicMs() < this.#lease.endMs;
    switch (order.action) {
      case 'prepare':
      case 'install':
        if (installation?.id === order.id) return before;
        if (isLeased || isUnderWay(installation)) return { ...before, preparation: BUSY };
        if (this.#others(site).some(needsVote)) return { ...before, preparation: NEEDED };
        return this.#prepare(site, order);
      case 'undo':
        return installation?.phase === 'Confirmed' && this.#others(site).length > 0
          ? before
          : installer.send(order);
      case 'release':
        return installer.send(isLeased ? { ...order, digests: [] } : order);
      default:
        return installer.send(order);
    }
  }

  async #prepare(site: string, order: PackageOrder): Promise<InstallerReport> {
    const { installer, clock, sites } = this.#components;
    // Check the package against the lowest feature level of all sites. A later version understands
    // the highest level in use, but may no longer support the lowest.
    const level = Math.min(order.level, ...sites().flatMap((one) => one.level ?? []));
    const sources = order.action === 'prepare' && {
      from: order.from.map((peer) => `${site}/${peer}`),
    };
    const report = await installer.send({ ...order, ...sources, level });
    const hasFailed = report.preparation?.phase === 'Failed';
    this.#lease = hasFailed ? undefined : { site, endMs: clock.monotonicMs() + LEASE_MS };
    return report;
  }

  /**
   * Filters the report for `site`. If the attempt belongs to another cluster, the site sees it only
   * while it is under way, without its id or message, and with the old version as the running one.
   */
  #seenBy(site: string, { installation, ...report }: InstallerReport): InstallerReport {
    if (installation?.id.startsWith(`${site}-`)) {
      const canUndo = installation.canUndo && this.#others(site).length === 0;
      return {
        ...report,
        installation: { ...installation, id: installation.id.slice(site.length + 1), canUndo },
      };
    }
    if (installation === undefined || !isUnderWay(installation)) return report;
    const foreign = { ...installation, id: 'other', message: '', canUndo: false };
    return { ...report, version: installation.fromVersion, installation: foreign };
  }

  #others(site: string): SiteReport[] {
    return this.#components.sites().filter(({ id, state }) => id !== site && state !== 'ended');
  }
}

/** The installer of the Debian package or rpm, for the witness in the data directory `root`. */
export function packagedInstaller(root: string): InstallerAccess {
  return {
    async absence() {
      if (!isPackaged(THIS_MACHINE) || root !== WITNESS_DATA_DIR)
        return failed('NotPackaged', 'it does not run as the service of the Debian package or rpm');
      if ((await trustedKeyFiles()).length > 0) return undefined;
      return failed('NoTrustedKey', `its machine trusts no signing key; ${TRUST_REMEDY}`);
    },
    send: (body) => callControl(INSTALLER_SOCKET, { method: 'POST', path: '/orders', body }),
  };
}

/**
 * True if the cluster needs the witness' vote, because some of its replicas are not connected. A
 * cluster with no connected replica at all loses nothing when the witness restarts.
 */
const needsVote = ({ voter = false, connected = 0, replicas = 0 }: SiteReport): boolean =>
  voter && connected > 0 && connected < replicas;

function failed(reason: string, message: string): Preparation {
  return { phase: 'Failed', reason, message };
}
