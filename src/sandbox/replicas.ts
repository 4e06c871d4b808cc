/** The three replicas of a sandbox: their first start, their status, kills and restarts. */

import { availableParallelism } from 'node:os';
import { callControl, controlSocketPath, readControl } from '../control/client.ts';
import type { NodeStatusReport } from '../control/types.ts';
import { waitUntil } from '../lab/wait.ts';
import { SkeinError } from '../lib/errors.ts';
import type { SandboxDirectory } from './directory.ts';
import { LOOPBACK, type Upstream } from './front.ts';
import {
  PORTS_PER_REPLICA,
  planReplica,
  REPLICA_NUMBERS,
  type ReplicaPlan,
  type StartOrder,
} from './plan.ts';
import { findFreePorts } from './ports.ts';
import { launchReplica, logOf, type ReplicaProcess } from './replica-process.ts';

export type ReplicaState = {
  readonly name: string;
  readonly state: NodeStatusReport['role'] | 'starting' | 'down';
  readonly term?: number;
  readonly log: string;
};

const FOUNDER = 'node1';
/**
 * With at least this many cores, all replicas are launched at once. With fewer, the others would
 * slow the first replica down by loading their code at the same time.
 */
const CORES_FOR_ALL = 6;
const STATUS_MS = 2000;
const ELECTION_MS = 10_000;
const TOKEN_SECONDS = 300;

export class Replicas {
  readonly #directory: SandboxDirectory;
  readonly #report: (line: string) => void;
  readonly #running = new Map<ReplicaPlan, ReplicaProcess>();
  /** The replicas whose API listens, in the order in which they came up. */
  readonly #up = new Set<ReplicaPlan>();
  #plans: readonly ReplicaPlan[] = [];
  #isStopped = false;

  /** `report` is called with a message when a replica exits without having been killed. */
  constructor(directory: SandboxDirectory, report: (line: string) => void) {
    this.#directory = directory;
    this.#report = report;
  }

  /** Creates a one-node cluster. Resolves with a kubeconfig for `server` when its API answers. */
  async create(server: string): Promise<string> {
    const firstPort = await findFreePorts(REPLICA_NUMBERS.length * PORTS_PER_REPLICA);
    this.#plans = REPLICA_NUMBERS.map((n) => planReplica(this.#directory.path, n, firstPort));
    const hasCores = availableParallelism() >= CORES_FOR_ALL;
    for (const plan of this.#plans) if (hasCores) this.#launch(plan);
    await this.#start(this.#named(FOUNDER), {});
    return (await this.#askFounder<{ kubeconfig: string }>('/kubeconfig', { server })).kubeconfig;
  }

  /** Joins the other two. Resolves when all are Ready voters. */
  async grow(signal: AbortSignal): Promise<void> {
    const order = await this.#askFounder<StartOrder>('/tokens', { ttlSeconds: TOKEN_SECONDS });
    const others = this.#plans.filter(({ node }) => node.name !== FOUNDER);
    await Promise.all(others.map((plan) => this.#start(plan, order)));
    for (const plan of this.#plans) {
      await waitUntil('three Ready voters', async () => isComplete(await statusOf(plan)), {
        signal,
      });
    }
  }

  /**
   * Returns the replica that has been up longest. All connections go to the same replica, because a
   * login code is known only to the replica that issued it.
   */
  upstream(): Upstream | undefined {
    const [first] = this.#up;
    return first && { host: LOOPBACK, port: first.apiPort };
  }

  states(): Promise<ReplicaState[]> {
    return Promise.all(
      this.#plans.map(async (plan) => {
        const status = await statusOf(plan).catch(() => undefined);
        const state = status?.role ?? (this.#running.has(plan) ? 'starting' : 'down');
        return {
          name: plan.node.name,
          state,
          ...(status && { term: status.term }),
          log: logOf(plan),
        };
      }),
    );
  }

  /** Waits for an election. Rejects with no-leader. */
  leader(): Promise<string> {
    const find = async () => (await this.states()).find(({ state }) => state === 'leader')?.name;
    return waitUntil('a leader', find, { deadlineMs: ELECTION_MS }).catch(() => {
      const text =
        'there is no leader, which needs two of the three nodes; run: skein sandbox start';
      throw new SkeinError('no-leader', text);
    });
  }

  /** Rejects with config-invalid for a node that is unknown or down. */
  async kill(name: string): Promise<void> {
    const plan = this.#named(name);
    const running = this.#running.get(plan);
    if (running === undefined) throw new SkeinError('config-invalid', `${name} is down already`);
    this.#up.delete(plan);
    await running.kill();
  }

  /**
   * Starts the node `name`, or all nodes if `name` is undefined, skipping those that already run.
   * Resolves with the names of the nodes that it started.
   */
  async start(name: string | undefined): Promise<string[]> {
    const plans = name === undefined ? this.#plans : [this.#named(name)];
    const down = plans.filter((plan) => !this.#running.has(plan));
    await Promise.all(down.map((plan) => this.#start(plan, {})));
    return down.map(({ node }) => node.name);
  }

  /** Kills all; none starts afterwards. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#up.clear();
    await Promise.all([...this.#running.values()].map((one) => one.kill()));
  }

  async #start(plan: ReplicaPlan, order: StartOrder): Promise<void> {
    await (this.#running.get(plan) ?? this.#launch(plan)).start(order);
    this.#up.add(plan);
  }

  #launch(plan: ReplicaPlan): ReplicaProcess {
    if (this.#isStopped) throw new SkeinError('aborted', 'the sandbox is ending');
    const running = launchReplica(plan, this.#directory.hold);
    this.#running.set(plan, running);
    void running.ended.then((why) => {
      this.#running.delete(plan);
      if (this.#up.delete(plan)) this.#report(`${plan.node.name} has ended: ${why}`);
    });
    return running;
  }

  #askFounder<T>(path: string, body: object): Promise<T> {
    const socket = controlSocketPath(this.#named(FOUNDER).dataDir);
    return callControl(socket, { method: 'POST', path, body });
  }

  #named(name: string): ReplicaPlan {
    const plan = this.#plans.find(({ node }) => node.name === name);
    if (plan !== undefined) return plan;
    const names = this.#plans.map(({ node }) => node.name).join(', ');
    throw new SkeinError('config-invalid', `there is no node "${name}"; use one of ${names}`);
  }
}

function statusOf({ dataDir }: ReplicaPlan): Promise<NodeStatusReport> {
  return readControl(dataDir, '/status', STATUS_MS);
}

function isComplete({ quorum, members }: NodeStatusReport): boolean {
  const complete = members.filter(({ role, ready }) => role === 'voter' && ready === 'True');
  return quorum && complete.length === REPLICA_NUMBERS.length;
}
