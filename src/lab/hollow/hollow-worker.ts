/**
 * One hollow worker. It is built from the parts of a real worker, but keeps in memory what a real
 * worker keeps on disk.
 */

import { PROBE_BACK } from '../../../agents/node/network/network.ts';
import { createInbox, type Inbox } from '../../actors/messages/inbox.ts';
import { createActorSystem } from '../../actors/system.ts';
import { OUR_LEVELS } from '../../consensus/versions.ts';
import type { MemberRecord, WorkerFile } from '../../data-directory/data-dir.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { invariant } from '../../lib/invariant.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Registry } from '../../lib/metrics.ts';
import type { Random } from '../../lib/random.ts';
import { VERSION } from '../../lib/version.ts';
import { parseWorkerGrant } from '../../membership/joining/join-grant.ts';
import { createIdentity } from '../../mesh/identity.ts';
import { requestJoin } from '../../mesh/join.ts';
import { parseToken } from '../../mesh/join-token.ts';
import { createMesh, type MeshNode } from '../../mesh/mesh.ts';
import type { Key } from '../../store/types.ts';
import { type Copy, createCopy, type FedCopy } from '../../workers/worker/copy.ts';
import { WORKER_START, WorkerMembership } from '../../workers/worker/membership.ts';
import { createRemoteClient } from '../../workers/worker/remote-client.ts';
import { Uplink } from '../../workers/worker/uplink.ts';
import { runAgent } from './agent.ts';
import type { HollowSpec } from './protocol.ts';
import { thinCopy } from './thin-copy.ts';

/** Shared by the workers of a process. */
export type HollowComponents = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Registry;
  /** See thinCopy. */
  readonly keys: Map<Key, Key>;
};

type Network = { readonly mesh: MeshNode; readonly inbox: Inbox };
type Running = { readonly uplink: Uplink; readonly stop: () => Promise<void> };

const MESH_PORT = 6444;
/** Nothing listens on this port. The leader probes it to tell a dead process from a dead host. */
const API_PORT = 6443;
const JOIN_DEADLINE_MS = 30_000;

/** Calls of `start` and `stop` must not overlap. */
export class HollowWorker {
  readonly #components: HollowComponents;
  readonly #spec: HollowSpec;
  readonly #log: Logger;
  readonly #identity = createIdentity();
  readonly #copy: Copy;
  readonly #fed: FedCopy;
  #file: WorkerFile | undefined;
  #running: Running | undefined;

  constructor(components: HollowComponents, spec: HollowSpec) {
    this.#components = components;
    this.#spec = spec;
    this.#log = components.log.child({ node: spec.name });
    this.#copy = createCopy(this.#log, async (options) => {
      if (this.#running === undefined) throw new SkeinError('aborted', 'this worker has stopped');
      return this.#running.uplink.readBarrier(options);
    });
    this.#fed = thinCopy(this.#copy, spec.name, components.keys);
  }

  get hasJoined(): boolean {
    return this.#file !== undefined;
  }

  /** True if the cluster has removed this worker, which then cannot be started again. */
  get isRemoved(): boolean {
    return this.#file?.removed === true;
  }

  /** Joins with `token` unless it has joined, and runs until `stop`. Rejects as `requestJoin`. */
  async start(token: string | undefined): Promise<void> {
    if (this.#running !== undefined) return;
    const { name, address } = this.#spec;
    const { clock, random } = this.#components;
    const shared = { clock, random, logger: this.#log };
    const mesh = await createMesh(shared, {
      identity: (await this.#identity).bytes,
      listen: [`/ip4/${address}/tcp/${MESH_PORT}`],
      dialFrom: address,
    });
    mesh.introduce({
      start: WORKER_START,
      check: () => undefined,
      onRefused: (by, refusal) => this.#log.error({ by, refusal }, 'a replica refused this worker'),
    });
    const inbox = createInbox(mesh, createActorSystem(shared, { node: mesh.self }));
    // Real nodes send this request to check their pod network. Without a handler, a real node would
    // take this worker for a node of release 0.3.0, and suspect its own tunnel.
    inbox.serve(PROBE_BACK, () => {
      throw new SkeinError('peer-unreachable', 'a hollow worker has no pod network');
    });
    const api = `${address}:${API_PORT}`;
    const record = { peer: mesh.self, node: name, addresses: mesh.addresses(), api };
    try {
      this.#file ??= await this.#join(mesh, record, token);
    } catch (error) {
      await mesh.stop();
      throw error;
    }
    this.#running = this.#run({ mesh, inbox }, record, this.#file);
  }

  /** Ends like a killed process: its connections are reset. */
  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    await running?.stop();
  }

  async #join(mesh: MeshNode, record: MemberRecord, token = ''): Promise<WorkerFile> {
    const request = { ...record, version: VERSION, levels: OUR_LEVELS };
    const options = { deadlineMs: JOIN_DEADLINE_MS };
    const grant = parseWorkerGrant(await requestJoin(mesh, parseToken(token), request, options));
    invariant(grant !== undefined, "a worker's token admits a worker", { node: record.node });
    return { ...grant, node: record.node, peer: record.peer, localKey: '' };
  }

  #run({ mesh, inbox }: Network, record: MemberRecord, file: WorkerFile): Running {
    const { clock, random, metrics } = this.#components;
    const [log, copy] = [this.#log, this.#copy];
    // An unhandled rejection would end all workers of the process.
    const logFailure = (error: unknown) => log.error({ error }, 'this worker has failed');
    const membership = new WorkerMembership(
      {
        mesh,
        inbox,
        copy,
        log,
        save: async (saved) => {
          if (saved.role === 'worker') this.#file = saved;
        },
        onEnd: (why) =>
          void this.stop()
            .then(() => (why === 'recovered' ? this.start(undefined) : undefined))
            .catch(logFailure),
      },
      file,
      [],
    );
    const uplink = new Uplink({
      mesh,
      inbox,
      clock,
      random,
      log,
      record,
      clusterId: file.clusterId,
      copy: this.#fed,
      report: () => ({ kind: 'running' }),
      homes: () => membership.homes(),
      onPromoted: () => Promise.reject(new Error('an untrusted worker was promoted')),
      onRecovered: (successor) => membership.recovered(successor),
      onRemoved: () => membership.removed(),
    });
    const shared = { clock, random, logger: log };
    const client = createRemoteClient({ ...shared, store: copy, uplink, metrics });
    const stopping = new AbortController();
    const spec = { ...this.#spec, version: VERSION, isTainted: true };
    const agent = runAgent({ ...shared, client, signal: stopping.signal }, spec).catch(logFailure);
    const stop = async () => {
      stopping.abort();
      client.stop();
      await Promise.all([uplink.stop(), mesh.stop(), membership.stop(), agent]);
    };
    return { uplink, stop };
  }
}
