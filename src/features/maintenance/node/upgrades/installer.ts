/** Carries out the leader's orders on one node. */

import { abortError } from '../../../../lib/async.ts';
import { messageOf, SkeinError } from '../../../../lib/errors.ts';
import { unreachable } from '../../../../lib/invariant.ts';
import { KeyedMutex } from '../../../../lib/keyed-mutex.ts';
import {
  type Installation,
  type InstallerOrder,
  type InstallerReport,
  isUnderWay,
  type PackageFacts,
  type Preparation,
} from '../../protocol/installer.ts';
import { Guard } from './guard.ts';
import { type Machine, Refusal, THIS_MACHINE } from './machine.ts';
import { PackageStore, type PackageStoreDeps, type Progress } from './package-store.ts';
import { checkPackaged, preflight } from './preflight.ts';
import { type PackageOrder, Preparations, type PreparationsDeps } from './preparations.ts';

type Deps = PackageStoreDeps &
  PreparationsDeps & {
    /** Rejects if this version would not start again with config.yaml as it is now. */
    readonly checkConfigFile: () => Promise<void>;
    /** Rejects with a Refusal before a package is fetched. Default: `checkPackaged`. */
    readonly checkMachine?: (machine: Machine) => Promise<void>;
    /** Rejects with a Refusal if a verified package is unwanted. Default: accepts every package. */
    readonly checkFacts?: (facts: PackageFacts) => Promise<void>;
  };

export class Installer {
  readonly packages: PackageStore;
  readonly #deps: Deps;
  readonly #machine: Machine;
  readonly #guard: Guard;
  readonly #preparations: Preparations;
  readonly #mutex = new KeyedMutex();
  #isStopped = false;

  constructor(deps: Deps, dataDir: string, machine = THIS_MACHINE) {
    this.packages = new PackageStore(deps, `${dataDir}/packages`);
    this.#deps = deps;
    this.#machine = machine;
    this.#guard = new Guard(dataDir, machine);
    this.#preparations = new Preparations(deps, (order, progress) =>
      this.#prepare(order, progress),
    );
  }

  /** As `Installers.send`. An order whose signal fires while it is queued has no effect. */
  obey(order: InstallerOrder, signal: AbortSignal): Promise<InstallerReport> {
    return this.#exclusively(signal, async () => {
      if (this.#isStopped) throw new SkeinError('aborted', 'the node is stopping');
      const { node, architecture } = this.#machine;
      const preparation = await this.#carryOut(order, await this.#guard.read());
      const installation = await this.#guard.read();
      // The guard exits after a confirmation, and the node may have died before starting it. So
      // make sure that the guard runs whenever an attempt is under way.
      if (isUnderWay(installation)) await this.#guard.wake();
      return {
        version: node.version,
        architecture,
        packages: await this.packages.list(),
        ...(preparation && { preparation }),
        ...(installation && { installation }),
      };
    });
  }

  /** Cancels transfers and checks. The guard keeps running. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#preparations.cancel(() => true);
  }

  async #carryOut(
    order: InstallerOrder,
    last: Installation | undefined,
  ): Promise<Preparation | undefined> {
    const own = 'id' in order && last?.id === order.id ? last : undefined;
    switch (order.action) {
      case 'report':
        break;
      case 'fetch':
      case 'prepare':
      case 'install':
        return own ? undefined : this.#advance(order);
      case 'confirm':
        if (own?.phase === 'Trial' && own.toVersion === this.#machine.node.version) {
          await this.#guard.request('confirm');
        }
        break;
      case 'undo':
        this.#cancel(order.id);
        if (own) await this.#undo(own);
        break;
      case 'release':
        if (isUnderWay(own)) break;
        this.#cancel(order.id, order.digests);
        if (own) await this.#guard.release();
        for (const digest of order.digests) await this.packages.remove(digest);
        break;
      default:
        unreachable(order);
    }
    return undefined;
  }

  async #advance(order: PackageOrder): Promise<Preparation> {
    const held = await this.packages.list();
    void this.#preparations.cancel(
      ({ digest }, { phase }) => phase === 'Ready' && !held.includes(digest),
    );
    return this.#preparations.advance(order);
  }

  /**
   * Cancels background work without waiting for its end. Waiting could deadlock, because the work
   * may be waiting for the mutex that the caller holds.
   */
  #cancel(id: string, digests: readonly string[] = []): void {
    void this.#preparations.cancel(
      (order) => ('id' in order && order.id === id) || digests.includes(order.digest),
    );
  }

  async #prepare(order: PackageOrder, progress: Progress): Promise<PackageFacts | undefined> {
    const { signal } = progress;
    const { checkMachine = checkPackaged, checkFacts } = this.#deps;
    if (order.action !== 'fetch') await checkMachine(this.#machine);
    const path = await this.packages.get(order.digest, { from: [], ...order }, progress);
    if (order.action === 'fetch') return undefined;
    // The checks below take the lock of dpkg or rpm, which would make a running installation by the
    // guard fail. So make sure first that the guard is idle.
    await this.#exclusively(signal, () => this.#guard.requireIdle());
    await this.#deps.checkConfigFile().catch((error: unknown) => {
      const text = `this version could not start again: ${messageOf(error)}; correct the file, and add new settings only after the soak time`;
      throw new Refusal('SettingsInvalid', text);
    });
    const facts = await preflight(this.#machine, path, order);
    await checkFacts?.(facts);
    if (order.action === 'install') {
      await this.#exclusively(signal, () =>
        this.#guard.begin({ ...order, path, version: facts.version }),
      );
    }
    return facts;
  }

  async #undo({ phase, canUndo, fromVersion }: Installation): Promise<void> {
    if (canUndo || phase === 'Installing' || phase === 'Trial') return this.#guard.request('undo');
    if (phase !== 'Confirmed') return;
    const text = `the node has no way back to ${fromVersion} any more; install that package like a new one`;
    throw new SkeinError('config-invalid', text);
  }

  async #exclusively<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    const release = await this.#mutex.take('guard', signal);
    try {
      if (signal.aborted) throw abortError(signal);
      return await work();
    } finally {
      release();
    }
  }
}
