/** The controller: one queue polls the servers, and another applies, so that neither waits for the other. */

import { rm } from 'node:fs/promises';
import type { ControllerContext } from '../../../../agents/cluster/common/controller.ts';
import { DRIFT_DELAY_MS, DriftWatch } from '../../../../agents/common/manifests/drift-watch.ts';
import { Owner } from '../../../../agents/common/manifests/ownership.ts';
import { PRUNE_DELAY_MS } from '../../../../agents/common/manifests/prune-delay.ts';
import { watchSources } from '../../../../agents/common/manifests/source-watch.ts';
import { formatKey, keyOf, parseKey } from '../../../client/keys.ts';
import { type Reconciler, runReconciler } from '../../../client/reconciler.ts';
import type { Informer, KindName, ReconcileResult } from '../../../client/types.ts';
import { objectApiPort } from '../../../extension/object-api-port.ts';
import { goDurationMs } from '../../../lib/duration.ts';
import { TimeBudget } from '../../../lib/event-loop/time-budget.ts';
import { removeTree } from '../../../lib/linux/remove-tree.ts';
import { Slots } from '../../../lib/slots.ts';
import { type BundleComponents, bundlePorts, type Grant, grantOf } from '../../fleet/index.ts';
import type { Git } from '../checkout/types.ts';
import { GIT_REPOSITORIES, type GitRepository } from '../kinds/git-repository.ts';
import type { DeliveryComponents } from './deploy/delivery.ts';
import {
  awaitedBy,
  dependenciesOf,
  REPOSITORIES_PREFIX,
  type Visible,
} from './deploy/dependencies.ts';
import { Inbox } from './deploy/inbox.ts';
import { Keeper } from './deploy/keeper.ts';
import { Fetcher } from './fetch/fetcher.ts';
import { FolderStore } from './folder-store.ts';
import { HeirPolls } from './heir-polls.ts';
import { inputsOf, isSameSource } from './source.ts';
import { changesSpec, deployWatches, fetchWatches } from './watches.ts';

export type GitPorts = {
  readonly git: Git;
  readonly images: DeliveryComponents['images'];
  /** The folder for cached downloads. Nothing else may use it, since the controller empties it. */
  readonly cacheFolder: string;
  readonly api: BundleComponents;
};

/** What the leader remembers of one GitRepository. */
type Followed = {
  readonly uid: string | undefined;
  readonly cacheFile: string;
  readonly fetcher: Fetcher;
  readonly inbox: Inbox;
  readonly keeper: Keeper;
  /** The stamps that the last finished poll answers. */
  polledAfter: readonly string[];
};

/**
 * Two polls run at a time. A poll that takes more than 10 s frees its slot and continues, so up to
 * `POLLS_MAX` polls may run in all.
 */
const POLL_SLOTS = { slotsMax: 2, heldMsMax: 10_000 };
const POLLS_MAX = 16;
const READER_SLOTS = { slotsMax: 1, heldMsMax: 60_000 };
const DEPLOYS_MAX = 4;
/**
 * The backoff after a failed poll. The next poll comes after `spec.interval` if that is shorter.
 */
const POLL_BACKOFF = { initialMs: 5_000, maxMs: 300_000 };
const DEPLOY_BACKOFF = { initialMs: 500, maxMs: 60_000 };
const READ_KINDS: readonly KindName[] = [
  'bundles.skein.io',
  'sites.skein.io',
  'Pod',
  'StatefulSet',
];
/** The key of `#pollHeirs` in the queue of polls. No GitRepository has a name with a space. */
const POLL_HEIRS = 'possible heirs';
const DONE = { kind: 'done' } as const;

/** Runs the controller until the context's signal fires. The applied objects are left in place. */
export async function runGit(context: ControllerContext, ports: GitPorts): Promise<void> {
  // The cache lasts for one term of leadership. A node that no longer leads would not learn that a
  // GitRepository was deleted, and would keep its download forever.
  const cacheFolder = `${ports.cacheFolder}/${context.term}`;
  await removeTree(ports.cacheFolder);
  try {
    await new Repositories(context, { ...ports, cacheFolder }).stopped;
  } finally {
    await removeTree(cacheFolder);
  }
}

class Repositories {
  readonly stopped: Promise<unknown>;
  readonly #context: ControllerContext;
  readonly #ports: GitPorts;
  readonly #repositories: Informer<GitRepository>;
  /** By `namespace/name`. */
  readonly #followed = new Map<string, Followed>();
  readonly #polls: Reconciler;
  readonly #deploys: Reconciler;
  readonly #slots: Readonly<Record<'polls' | 'readers', Slots>>;
  readonly #driftWatch: DriftWatch;
  readonly #heirPolls = new HeirPolls();

  constructor(context: ControllerContext, ports: GitPorts) {
    const { client, clock, signal } = context;
    this.#context = context;
    this.#ports = ports;
    this.#repositories = client.informer(GIT_REPOSITORIES.name);
    this.#slots = { polls: new Slots(clock, POLL_SLOTS), readers: new Slots(clock, READER_SLOTS) };
    this.#driftWatch = new DriftWatch(signal, (keys) => {
      for (const [key, { keeper }] of this.#followed)
        if (keys.some((one) => keeper.concerns(one))) this.#deploys.addAfter(key, DRIFT_DELAY_MS);
    });
    this.#polls = runReconciler({
      ...context,
      name: 'git-polls',
      concurrency: POLLS_MAX,
      timeoutMs: 'none',
      backoff: POLL_BACKOFF,
      watches: fetchWatches(this.#repositories),
      reconcile: (key, signal) =>
        key === POLL_HEIRS ? this.#pollHeirs() : this.#pollInTurn(key, signal),
    });
    this.#deploys = runReconciler({
      ...context,
      name: 'git',
      concurrency: DEPLOYS_MAX,
      timeoutMs: 'none',
      backoff: DEPLOY_BACKOFF,
      watches: deployWatches(this.#repositories),
      reconcile: (key, signal) => this.#deploy(key, signal),
    });
    watchSources(objectApiPort(ports.api), signal, (change) => {
      if (this.#heirPolls.note(change)) this.#polls.addAfter(POLL_HEIRS, PRUNE_DELAY_MS);
      // A source that drops the same object again has the same stamp, which needs a new poll.
      const { stamps } = this.#heirPolls;
      for (const [key, followed] of this.#followed) {
        followed.polledAfter = followed.polledAfter.filter((stamp) => stamps.includes(stamp));
        this.#deploys.addAfter(key, DRIFT_DELAY_MS);
      }
    });
    this.stopped = Promise.all([this.#polls.stopped, this.#deploys.stopped]);
  }

  async #pollHeirs(): Promise<ReconcileResult> {
    const objectApi = objectApiPort(this.#ports.api);
    const reader = { objectApi, timeBudget: TimeBudget.shared(this.#context.clock, 'reconcilers') };
    for (const key of await this.#heirPolls.takeHeirs(reader)) this.#polls.add(key);
    return DONE;
  }

  /**
   * Polls when a slot is free. Repositories whose last fetch succeeded have priority. A change of
   * the spec aborts the poll, so that a corrected URL does not wait for a server that hangs.
   */
  async #pollInTurn(key: string, signal: AbortSignal): Promise<ReconcileResult> {
    const outdated = new AbortController();
    const unsubscribe = this.#repositories.subscribe(
      (event) => {
        if (formatKey(event.key) === key && changesSpec(event)) outdated.abort();
      },
      undefined,
      { changesOnly: true },
    );
    const { fetched, fetchFailure } = this.#find(key)?.status ?? {};
    const turn = fetched && !fetchFailure ? 'runAhead' : 'run';
    const either = AbortSignal.any([signal, outdated.signal]);
    try {
      return await this.#slots.polls[turn](() => this.#poll(key, either), either);
    } catch (error) {
      // The change of the spec that aborted this poll has already queued the key again.
      if (outdated.signal.aborted) return DONE;
      throw error;
    } finally {
      unsubscribe();
    }
  }

  async #poll(key: string, signal: AbortSignal): Promise<ReconcileResult> {
    const repository = this.#find(key);
    const before = this.#followed.get(key);
    if (before && before.uid !== repository?.metadata.uid) {
      this.#followed.delete(key);
      await rm(before.cacheFile, { force: true });
    }
    if (repository === undefined || repository.spec.suspend) return DONE;
    const followed = this.#follow(repository);
    const { fetcher, inbox } = followed;
    const { stamps } = this.#heirPolls;
    const fetch = await fetcher.poll(repository, inbox.known(repository.status), signal);
    inbox.put(fetch);
    followed.polledAfter = stamps;
    // Reconcile even if nothing is new, since no watch reports a change of the account's rights.
    this.#deploys.add(key);
    // Poll the other repositories on this ref now. They may have to wait for the same commit, or
    // take over objects that it moves.
    if (fetch.kind === 'read' && fetch.snapshot.tip !== repository.status?.fetched?.tip)
      for (const other of this.#siblingsOf(repository))
        if (other.status?.fetched?.tip !== fetch.snapshot.tip) this.#polls.add(keyOf(other));
    const afterMs = Number(goDurationMs(repository.spec.interval));
    if (fetch.kind !== 'failed' || !fetch.mayPass) return { kind: 'again', afterMs };
    this.#polls.addAfter(key, afterMs);
    return { kind: 'retry', reason: fetch.failure.reason };
  }

  async #deploy(key: string, signal: AbortSignal): Promise<ReconcileResult> {
    const { client, clock, term } = this.#context;
    for (const kind of READ_KINDS) await client.informer(kind).whenIndexed(signal);
    const repository = this.#find(key);
    if (repository === undefined) return DONE;
    const { namespace = '' } = repository.metadata;
    const account = { namespace, name: repository.spec.serviceAccountName };
    const grant = await grantOf(account, bundlePorts(this.#ports.api), term);
    const { keeper, polledAfter } = this.#follow(repository);
    const { stamps } = this.#heirPolls;
    const outcome = await keeper.reconcile({
      polledAfter: polledAfter.filter((stamp) => stamps.includes(stamp)),
      client,
      repository,
      grant,
      signal,
      images: this.#ports.images,
      inputs: inputsOf(repository, client.informer('Secret')),
      visible: await this.#visibleTo(repository, grant),
      owner: new Owner(grant.objectApi, 'git', repository),
      timeBudget: TimeBudget.shared(clock, 'reconcilers'),
      siblingBehind: (commit) =>
        this.#siblingsOf(repository)
          .filter(({ metadata }) => metadata.namespace === namespace)
          .find((other) => !this.#followed.get(keyOf(other))?.keeper.hasSeen(commit))?.metadata
          .name,
      watch: (object) => this.#driftWatch.add(grant.objectApi, object),
      wakeAfter: (delayMs) => this.#deploys.addAfter(key, delayMs),
    });
    return outcome === 'retry' ? { kind: 'retry', reason: 'an object failed' } : DONE;
  }

  #follow(repository: GitRepository): Followed {
    const [key, { uid }] = [keyOf(repository), repository.metadata];
    const known = this.#followed.get(key);
    if (known && known.uid === uid) return known;
    const { client } = this.#context;
    const { git, cacheFolder } = this.#ports;
    const cacheFile = `${cacheFolder}/${uid}.pack`;
    const fetcher = new Fetcher({ client, git, cacheFile, readers: this.#slots.readers });
    const inbox = new Inbox(new FolderStore(client, repository), () => this.#polls.add(key));
    const keeper = new Keeper(this.#context, inbox, repository);
    const followed = { uid, cacheFile, fetcher, inbox, keeper, polledAfter: [] };
    this.#followed.set(key, followed);
    return followed;
  }

  /**
   * Returns the GitRepositories that this one waits for, transitively. One in another namespace is
   * included only if this repository's service account may get it.
   */
  async #visibleTo(repository: GitRepository, { objectApi }: Grant): Promise<Visible> {
    const visible = new Map<string, GitRepository>();
    const keys = new Set(dependenciesOf(repository));
    for (const key of keys) {
      const other = this.#find(key);
      if (other === undefined) continue;
      const isNear = other.metadata.namespace === repository.metadata.namespace;
      if (!isNear && !(await objectApi.findByKey(REPOSITORIES_PREFIX + key)?.allows('get')))
        continue;
      visible.set(key, other);
      for (const next of awaitedBy(other)) keys.add(next);
    }
    return visible;
  }

  /**
   * Returns the other GitRepositories on the same URL and ref, unless suspended or being deleted.
   */
  #siblingsOf(repository: GitRepository): GitRepository[] {
    return this.#repositories
      .list()
      .filter(({ metadata, spec }) => !spec.suspend && !metadata.deletionTimestamp)
      .filter((other) => keyOf(other) !== keyOf(repository) && isSameSource(repository, other));
  }

  #find(key: string): GitRepository | undefined {
    const repository = this.#repositories.get(parseKey(key));
    return repository?.metadata.deletionTimestamp ? undefined : repository;
  }
}
