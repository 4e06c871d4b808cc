/**
 * Replicas and workers in memory, on virtual time: the real API verbs, gateway, uplink and remote
 * client. All replicas share one store.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Test } from 'tap';
import { createPermissions } from '../../src/api/auth/authorization-modes.ts';
import { createVerbs } from '../../src/api/verbs/index.ts';
import { createLocalClient, type LocalClient } from '../../src/client/local-client.ts';
import type { Client } from '../../src/client/types.ts';
import { silentLogger as log } from '../../src/lib/logger.ts';
import { Registry } from '../../src/lib/metrics.ts';
import { seededRandom } from '../../src/lib/random.ts';
import type { Report } from '../../src/membership/liveness/protocol.ts';
import { memberAuthorizer } from '../../src/membership/member-permissions.ts';
import { putMember } from '../../src/membership/members.ts';
import { putWorker } from '../../src/membership/workers.ts';
import type { Mesh } from '../../src/mesh/types.ts';
import { allKinds } from '../../src/resources/registry.ts';
import { createReplicatedStore } from '../../src/store/replicated-store.ts';
import { StoreState } from '../../src/store/state.ts';
import type { ServingScope } from '../../src/workers/protocol.ts';
import { Gateway } from '../../src/workers/replica/gateway.ts';
import { type Copy, createCopy } from '../../src/workers/worker/copy.ts';
import { createRemoteClient } from '../../src/workers/worker/remote-client.ts';
import { Uplink } from '../../src/workers/worker/uplink.ts';
import { OF_FEATURES } from '../support/features.ts';
import { withInbox } from '../support/inbox.ts';
import { applyAtOnce } from '../support/local-store.ts';
import { MemoryNetwork } from '../support/memory-mesh.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

export type TestReplica = { readonly mesh: Mesh; readonly gateway: Gateway };

export type TestWorker = {
  readonly mesh: Mesh;
  readonly copy: Copy;
  readonly uplink: Uplink;
  readonly client: LocalClient;
  report: Report;
  stop(): Promise<void>;
};

type WorkerOptions = { isBehindNat?: boolean; trusted?: boolean; serves?: ServingScope };

/** A node's peer id is its name. */
export const recordOf = (node: string) => ({
  node,
  peer: node,
  api: '10.0.0.9:6443',
  addresses: ['/ip4/10.0.0.9/tcp/7443'],
});

export class World {
  readonly clock = new VirtualClock();
  readonly network = new MemoryNetwork(this.clock);
  readonly state = new StoreState();
  readonly store = createReplicatedStore({
    state: this.state,
    clock: this.clock,
    consensus: applyAtOnce(this.state),
  });
  readonly replicas = new Map<string, TestReplica>();
  readonly leaderless = new Set<string>();
  tokenKeyId = 'first';
  mayWorkersServe = true;
  readonly #parts = { clock: this.clock, random: seededRandom(1), log, logger: log };
  readonly #stops: (() => unknown)[] = [];
  #api: Parameters<typeof createLocalClient>[0] | undefined;

  constructor(t?: Pick<Test, 'teardown'>) {
    t?.teardown(() => this.stop());
  }

  /** The client of an administrator. */
  get admin(): Client {
    return this.#client(false).as('admin', ['system:masters']);
  }

  async startReplica(name: string, { restrictsNodes = true } = {}): Promise<Gateway> {
    await putMember(this.store, recordOf(name));
    const onDemand = { admitOnDemand() {}, onSilence: () => () => {} };
    const mesh = Object.assign(this.network.start(name), onDemand);
    const gateway = new Gateway({
      ...this.#parts,
      ...withInbox(mesh),
      store: this.store,
      restrictsNodes,
      clusterId: 'test',
      isCurrent: () => !this.leaderless.has(name),
      mayWorkersServe: () => this.mayWorkersServe,
      tokenKeyId: () => this.tokenKeyId,
      createClient: () => this.#client(true),
    });
    this.replicas.set(name, { mesh, gateway });
    this.#stops.push(() => gateway.stop());
    return gateway;
  }

  /** Writes the record of a worker, and returns its mesh. */
  async admit(name: string, trusted = false): Promise<Mesh> {
    await putWorker(this.store, { ...recordOf(name), trusted });
    return this.network.start(name);
  }

  /** It tries the replicas in the order of their start. */
  async startWorker(
    name: string,
    { isBehindNat = false, trusted = false, serves }: WorkerOptions = {},
  ): Promise<TestWorker> {
    const mesh = await this.admit(name, trusted);
    const copy = createCopy(log, (options) => uplink.readBarrier(options));
    const own = { report: { kind: 'running' } as Report };
    const uplink: Uplink = new Uplink({
      clusterId: 'test',
      ...this.#parts,
      ...withInbox(mesh),
      copy,
      record: { ...recordOf(name), ...(serves && { serves }) },
      homes: () => [...this.replicas.keys()],
      isBehindNat: () => isBehindNat,
      report: () => own.report,
      onPromoted: async () => {},
      onRecovered: async () => {},
      onRemoved: () => {},
    });
    const metrics = new Registry();
    const client = createRemoteClient({ ...this.#parts, store: copy, uplink, metrics });
    const stop = async () => {
      client.stop();
      await uplink.stop();
    };
    this.#stops.push(stop);
    return Object.assign(own, { mesh, copy, uplink, client, stop });
  }

  /** Lets `ms` of virtual time pass; between two timers all frames arrive. */
  async pass(ms: number): Promise<void> {
    for (const endMs = this.clock.monotonicMs() + ms; this.clock.monotonicMs() < endMs; ) {
      for (let turn = 0; turn < 8; turn++) await nextTurn();
      const leftMs = endMs - this.clock.monotonicMs();
      this.clock.advance(Math.min(leftMs, 50, Math.max(1, this.clock.msToNext() ?? leftMs)));
    }
  }

  /** Lets virtual time pass until `condition` holds; throws after a minute of it. */
  async until(condition: () => unknown): Promise<void> {
    for (const endMs = this.clock.monotonicMs() + 60_000; !condition(); await this.pass(10)) {
      if (this.clock.monotonicMs() >= endMs) throw new Error(`not within a minute: ${condition}`);
    }
  }

  /** Settles as `work`, while virtual time passes. */
  async finish<T>(work: Promise<T>): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([work]).then(() => {
      isSettled = true;
    });
    await this.until(() => isSettled);
    return work;
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops.splice(0).reverse()) await stop();
  }

  #client(confinesNodes: boolean): LocalClient {
    this.#api ??= this.#createApi();
    const anonymous = { user: 'system:anonymous', groups: [] };
    return createLocalClient({ ...this.#api, confinesNodes }, anonymous);
  }

  #createApi() {
    const common = { ...this.#parts, store: this.store, kinds: allKinds };
    const permissions = createPermissions(this.store, ['Node', 'RBAC']);
    const tokens: NonNullable<Parameters<typeof createVerbs>[0]['tokens']> = {
      issue: async ({ serviceAccount, audiences }) => ({
        token: `token of ${serviceAccount}`,
        audiences,
        expirationTimestamp: '2030-01-01T00:00:00Z',
      }),
    };
    const verbs = createVerbs(
      { ...common, permissions, tokens },
      { mountServiceAccountTokens: true, admission: OF_FEATURES.admission },
    );
    return { ...common, verbs, authorizer: memberAuthorizer(this.store, permissions) };
  }
}
