/** One start of a site: its mesh and its member of the Raft group, until either ends. */

import { readdir } from 'node:fs/promises';
import { basename } from 'node:path';
import { createInbox, type Inbox } from '../actors/messages/inbox.ts';
import { askPeer } from '../actors/messages/message.ts';
import { OrderReceiver } from '../actors/orders/receiver.ts';
import { createActorSystem } from '../actors/system.ts';
import type { ActorSystem } from '../actors/types.ts';
import { createFileStorage, walDirectory } from '../consensus/file-storage.ts';
import { StoredEntries } from '../consensus/wal/stored-entries.ts';
import { createWitness, type Witness } from '../consensus/witness/witness.ts';
import type { BlobRequest, OpenBlob } from '../contracts/blobs.ts';
import type { SiteView } from '../control/witness-types.ts';
import type { WitnessSite } from '../extension/host.ts';
import { sleep } from '../lib/async.ts';
import { backoffMs } from '../lib/backoff.ts';
import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import { exists, ifMissing } from '../lib/missing-files.ts';
import { VERSION } from '../lib/version.ts';
import { AgreedClock } from '../membership/clocks/agreed-clock.ts';
import { ClockComparison } from '../membership/clocks/clock-comparison.ts';
import { compareAsWitness } from '../membership/clocks/start-comparing.ts';
import { decideSuperseded } from '../membership/joining/superseded.ts';
import { forwardSplitQuestions } from '../membership/split/protocol.ts';
import {
  REMOVED,
  WITNESS_LEAVE,
  WITNESS_PEERS,
  WITNESS_START,
} from '../membership/witness-protocol.ts';
import { checkClaim, nextStart, type Refusal } from '../mesh/introduction.ts';
import { createMesh, type MeshComponents, type MeshNode } from '../mesh/mesh.ts';
import { watchDescriptors } from './descriptor-watch.ts';
import type { HttpsPorts, HttpsUse } from './https-ports.ts';
import { GUARD_RUNTIME_DIR } from './service-paths.ts';
import { meshOptionsOf, type SavedSite, sitePaths } from './site-file.ts';

export type SiteComponents = MeshComponents & {
  readonly httpsPorts: Pick<HttpsPorts, 'use'>;
  /** The hooks that features have registered; each is called at every start of a site. */
  readonly siteHooks: readonly ((site: WitnessSite) => void)[];
};

export type SiteEnd =
  | { readonly kind: 'removed' }
  /** The site must never start again. */
  | { readonly kind: 'refused'; readonly why: string }
  | { readonly kind: 'failed'; readonly error: unknown };

export type SiteRunOptions = {
  readonly directory: string;
  readonly saved: SavedSite;
  /** May be called more than once. The caller then calls `stop`. */
  readonly onEnd: (end: SiteEnd) => void;
};

const ANNOUNCE_BACKOFF = { initialMs: 200, maxMs: 30_000 };

export class SiteRun {
  readonly #components: SiteComponents;
  readonly #options: SiteRunOptions;
  readonly #mesh: MeshNode;
  readonly #actors: ActorSystem;
  readonly #inbox: Inbox;
  readonly #stopping = new AbortController();
  readonly #startMs: number;
  readonly #start: number;
  #diverged: readonly string[] = [];
  #witness: Witness | undefined;
  #https: HttpsUse | undefined;

  private constructor(components: SiteComponents, options: SiteRunOptions, mesh: MeshNode) {
    this.#components = components;
    this.#options = options;
    this.#mesh = mesh;
    const { clock, random, logger } = components;
    this.#actors = createActorSystem({ clock, random, logger }, { node: mesh.self });
    this.#inbox = createInbox(mesh, this.#actors);
    this.#start = nextStart(options.saved.file);
    this.#startMs = components.clock.monotonicMs();
  }

  /** Rejects with data-damaged, config-invalid or the error of the disk; nothing runs then. */
  static async start(components: SiteComponents, options: SiteRunOptions): Promise<SiteRun> {
    const { directory, saved } = options;
    const mesh = await createMesh(components, meshOptionsOf(directory, saved.file.settings));
    const run = new SiteRun(components, options, mesh);
    try {
      await run.#open();
      return run;
    } catch (error) {
      await run.stop();
      throw error;
    }
  }

  view(): SiteView {
    const { term = 0, commit = 0, confState } = this.#witness?.status() ?? {};
    const replicas = this.#mesh.peers().filter(({ witness }) => !witness);
    return {
      addresses: this.#mesh.addresses(),
      voter: confState?.voters.includes(this.#mesh.self) ?? false,
      replicas: replicas.length,
      connected: replicas.filter(({ connected }) => connected).length,
      level: this.#witness?.levels().level,
      term,
      commit,
    };
  }

  /** Says what is wrong with the certificate of its HTTPS port. */
  problem(): string | undefined {
    return this.#https?.problem();
  }

  /** Reads the package of an upgrade from a replica. */
  async openPackage(peer: string, request: BlobRequest, signal: AbortSignal): Promise<OpenBlob> {
    const { remoteBlobs } = await import('../mesh/blob-stream.ts');
    return remoteBlobs(this.#mesh, peer, this.#components.clock, 'witnessPackages').open(
      request,
      signal,
    );
  }

  /** Asks the cluster to remove this witness. The answer may be lost after a success. */
  async requestRemoval(): Promise<void> {
    await askPeer(this.#mesh, WITNESS_LEAVE, this.#toReplica());
  }

  async stop(): Promise<void> {
    this.#stopping.abort(new SkeinError('aborted', 'the witness is stopping'));
    this.#https?.release();
    try {
      await this.#actors.shutdown();
      await this.#witness?.stop();
    } finally {
      await this.#mesh.stop();
    }
  }

  async #open(): Promise<void> {
    const { directory, saved, onEnd } = this.#options;
    const { clusterId, peer, settled } = saved.file;
    const mesh = this.#mesh;
    const { log, identity } = sitePaths(directory);
    if (mesh.self !== peer) throw damaged(`${identity} is not the key of ${peer}`);
    if (settled && !(await hasLog(log))) throw damaged(`the log in ${log} is gone`);
    mesh.introduce({
      start: this.#start,
      check: (from, claim) =>
        checkClaim(
          claim,
          saved.file.peers.find((one) => one.peer === from),
        ),
      onRefused: (by, refusal) => this.#onRefused(by, refusal),
    });
    this.#https = await this.#components.httpsPorts.use(mesh, saved.file.settings);
    this.#serve();
    forwardSplitQuestions(mesh, this.#inbox);
    const stored = new StoredEntries(walDirectory(log), this.#components.clock);
    const storage = createFileStorage({ directory: log, nodeId: peer, clusterId, stored });
    this.#witness = await createWitness(
      {
        ...this.#components,
        mesh,
        storage,
        stored,
        onRoles: (roles) => mesh.followRoles(roles),
        onDiverged: (peers) => this.#onDiverged(peers),
      },
      {
        levels: { product: VERSION, isOnTrial: () => exists(GUARD_RUNTIME_DIR) },
        onFatal: (error) => onEnd(endFor(error)),
      },
    );
    // Record that the log exists before any peer is admitted, and so before this witness votes or
    // acknowledges an entry.
    if (!settled && (await hasLog(log))) await saved.save({ settled: true });
    this.#compareClocks();
    this.#admit();
    void this.#announce();
    void watchDescriptors({ mesh, clock: this.#components.clock }, this.#stopping.signal);
  }

  #compareClocks(): void {
    const { clock, logger: log } = this.#components;
    const mesh = this.#mesh;
    // Asking the kernel would load a native addon, which a witness otherwise does without.
    const isSynchronized = () => false;
    const comparison = new ClockComparison({
      clock: new AgreedClock(clock),
      mesh,
      inbox: this.#inbox,
      log,
      isSynchronized,
    });
    this.#stopping.signal.addEventListener('abort', () => comparison.stop());
    compareAsWitness(comparison, mesh);
  }

  #serve(): void {
    const { saved, onEnd } = this.#options;
    const isReplica = (from: string) =>
      saved.file.peers.some(({ peer, witness }) => peer === from && !witness);
    const [mesh, inbox] = [this.#mesh, this.#inbox];
    inbox.serve(WITNESS_PEERS, async (list, from) => {
      if (list.revision <= saved.file.revision || this.#diverged.includes(from)) return {};
      const written = saved.save(list);
      this.#admit();
      await written.catch((error: unknown) => onEnd({ kind: 'failed', error }));
      return {};
    });
    const orders = new OrderReceiver({ mesh, inbox, actors: this.#actors, isReplica }, 'witness');
    for (const hook of this.#components.siteHooks)
      hook({ id: basename(this.#options.directory), mesh, orders });
    inbox.serve(REMOVED, () => {
      onEnd({ kind: 'removed' });
      return {};
    });
  }

  #admit(): void {
    const { peers, settings } = this.#options.saved.file;
    const others = peers.filter(({ peer }) => peer !== this.#mesh.self);
    const further = settings.peers ?? [];
    this.#mesh.admit(
      new Map(others.map(({ peer, addresses }) => [peer, [...addresses, ...further]])),
      new Set(others.flatMap(({ peer, witness }) => (witness ? [peer] : []))),
    );
  }

  /** Asks the cluster to record this start and the addresses; retries while there is no quorum. */
  async #announce(): Promise<void> {
    const { clock, random, logger } = this.#components;
    const { signal } = this.#stopping;
    const { incarnation } = this.#mesh;
    const body = { addresses: this.#mesh.addresses(), start: this.#start, incarnation };
    for (let attempt = 0; !signal.aborted; attempt++) {
      try {
        await sleep(backoffMs(attempt, ANNOUNCE_BACKOFF, random), clock, signal);
        await this.#countStart();
        await askPeer(this.#mesh, WITNESS_START, { ...this.#toReplica(), body });
        logger.info({ addresses: body.addresses }, 'the cluster has recorded this start');
        return;
      } catch (error) {
        logger.debug({ error: messageOf(error) }, 'this start cannot be announced yet');
      }
    }
  }

  /** Rejects until a replica that leads has admitted this start. */
  async #countStart(): Promise<void> {
    const { leader = this.#mesh.self } = this.#witness?.status() ?? {};
    if (leader === this.#mesh.self) throw new SkeinError('no-leader', 'no node leads');
    await this.#options.saved.save({ starts: this.#start });
  }

  /**
   * Called when the set of peers whose committed logs differ from ours changes. The saved list of
   * peers may have come from the other history, whose revisions cannot be compared with ours. So
   * its revision is reset, and the next list is accepted.
   */
  #onDiverged(peers: readonly string[]): void {
    const { saved, onEnd } = this.#options;
    this.#diverged = peers;
    saved.save({ revision: 0 }).catch((error: unknown) => onEnd({ kind: 'failed', error }));
  }

  /** Chooses the replica that gets a message: the leader, if it is connected. */
  #toReplica(): { readonly peer: string; readonly signal: AbortSignal } {
    const replicas = this.#mesh.peers().filter(({ connected, witness }) => connected && !witness);
    const leader = this.#witness?.status().leader;
    const replica = replicas.find(({ peer }) => peer === leader) ?? replicas[0];
    if (replica === undefined) throw new SkeinError('peer-unreachable', 'no node is connected');
    return { peer: replica.peer, signal: this.#stopping.signal };
  }

  #onRefused(by: string, { kind, detail }: Refusal): void {
    const { onEnd } = this.#options;
    if (kind !== 'superseded') {
      onEnd({ kind: 'refused', why: `${by} refused its files as a copy: ${detail}` });
      return;
    }
    const decision = decideSuperseded({
      hasLeader: this.#witness?.status().leader !== undefined,
      upMs: this.#components.clock.monotonicMs() - this.#startMs,
      members: this.#mesh.peers().length + 1,
      isOffered: false,
    });
    if (decision === 'ignore') return;
    onEnd({ kind: 'refused', why: `its cluster was recovered without it, as cluster ${detail}` });
  }
}

/**
 * A rolled-back log ends the site for good. After a mere restart, another leader would not know
 * what this leader has detected. Any other error is a failure, after which the site restarts.
 */
function endFor(error: unknown): SiteEnd {
  return hasCode(error, 'rolled-back')
    ? { kind: 'refused', why: messageOf(error) }
    : { kind: 'failed', error };
}

async function hasLog(log: string): Promise<boolean> {
  return (await readdir(walDirectory(log)).catch(ifMissing([]))).length > 0;
}

const damaged = (text: string): SkeinError => new SkeinError('data-damaged', text);
