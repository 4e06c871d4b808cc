/** A node's pod agent over the real store, verbs and client in one process, with whatever runtime a test gives it. */

import { rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import type { PodNetworkTarget } from '../../../../../agents/node/common/pod-attachment.ts';
import type { PodsAgentDeps, PodsAgentOptions } from '../../../../../agents/node/pods/options.ts';
import { createPodsAgent, type PodsAgent } from '../../../../../agents/node/pods/pods-agent.ts';
import type { ContainerRuntime, PodNetwork } from '../../../../../agents/node/pods/ports.ts';
import { DetailsCollector } from '../../../../../agents/node/pods/usage/details.ts';
import type { Mounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { createActorSystem } from '../../../../../src/actors/system.ts';
import type { ActorInfo, ActorSystem } from '../../../../../src/actors/types.ts';
import { createPermissions } from '../../../../../src/api/auth/authorization-modes.ts';
import { createVerbs } from '../../../../../src/api/verbs/index.ts';
import { isNotFound } from '../../../../../src/client/errors.ts';
import { createLocalClient, type LocalClient } from '../../../../../src/client/local-client.ts';
import type { KindMap } from '../../../../../src/client/types.ts';
import { ValueCipher } from '../../../../../src/encryption/value-cipher.ts';
import { type Clock, systemClock } from '../../../../../src/lib/clock.ts';
import { type Logger, silentLogger } from '../../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import { allKinds } from '../../../../../src/resources/registry.ts';
import { until } from '../../../../support/dockerd.ts';
import { createLocalStore } from '../../../../support/local-store.ts';

/**
 * A stopped agent aborts its pods' effects, but does not wait for them. A write that is under way
 * would create a deleted directory again, so the directories are deleted when the process exits.
 */
const stoppedRoots: string[] = [];
process.once('exit', () => {
  for (const root of stoppedRoots) rmSync(root, { recursive: true, force: true });
});

export const NODE = 'node-a';
export const VAULT = new ValueCipher(Buffer.alloc(32, 1), 'test');

/** A fake pod network that allocates and tracks IPs. */
export class FakePodNetwork implements PodNetwork {
  readonly attached = new Map<string, PodNetworkTarget>();
  #next = 2;
  readonly #ips = new Map<string, string>();
  /** Rejects attachments with this message while set. */
  failure: string | undefined;

  async attach(target: PodNetworkTarget): Promise<{ ips: string[] }> {
    if (this.failure !== undefined) throw new Error(this.failure);
    const ip = this.#ips.get(target.containerId) ?? `10.250.0.${this.#next++}`;
    this.#ips.set(target.containerId, ip);
    this.attached.set(target.containerId, target);
    return { ips: [ip] };
  }

  async detach({ containerId }: PodNetworkTarget): Promise<void> {
    this.attached.delete(containerId);
  }
}

export type TestNodeOptions = {
  readonly disableAdmissionPlugins?: readonly string[];
  readonly runtime: ContainerRuntime;
  readonly mounter: Mounter;
  readonly clock?: Clock;
  readonly logger?: Logger;
  readonly deps?: Partial<PodsAgentDeps>;
  readonly agent?: Partial<PodsAgentOptions>;
  /** Prepares the agent's directory before it starts. */
  readonly prepare?: (root: string) => Promise<unknown>;
};

/** One node; `agent` may be restarted, the API and the disk stay. */
export class TestNode {
  readonly client: LocalClient;
  readonly network = new FakePodNetwork();
  readonly clock: Clock;
  readonly root: string;
  agent: PodsAgent;
  tokensIssued = 0;
  #system: ActorSystem;
  readonly #options: TestNodeOptions;

  private constructor(options: TestNodeOptions, root: string) {
    this.#options = options;
    this.root = root;
    const clock = options.clock ?? systemClock;
    this.clock = clock;
    const logger = options.logger ?? silentLogger;
    const random = seededRandom(1);
    const store = createLocalStore({ clock });
    const common = { store, kinds: allKinds, clock, logger, random };
    this.client = createLocalClient(
      {
        ...common,
        verbs: createVerbs(common, {
          mountServiceAccountTokens: true,
          disableAdmissionPlugins: options.disableAdmissionPlugins ?? [],
        }),
        // The agent has a node's permissions.
        authorizer: createPermissions(store, ['Node', 'RBAC']).members,
      },
      { user: 'system:admin', groups: ['system:masters'] },
    );
    this.#system = this.#newSystem();
    this.agent = this.#newAgent();
  }

  static async start(options: TestNodeOptions): Promise<TestNode> {
    const root = await mkdtemp(join(tmpdir(), 'skein-pods-'));
    const node = new TestNode(options, root);
    await node.client.create('Namespace', { metadata: { name: 'default' } });
    await node.client.create('ServiceAccount', {
      metadata: { name: 'default', namespace: 'default' },
    });
    await node.client.create('ConfigMap', {
      metadata: { name: 'kube-root-ca.crt', namespace: 'default' },
      data: { 'ca.crt': 'certificate' },
    });
    await options.prepare?.(root);
    await node.agent.start();
    return node;
  }

  /** Simulates a restart of the agent's process on the same disk. */
  async restartAgent(
    deps: Partial<PodsAgentDeps> = {},
    meanwhile: () => void | Promise<void> = () => {},
  ): Promise<void> {
    await this.agent.stop();
    await this.#system.shutdown();
    await meanwhile();
    this.#system = this.#newSystem();
    this.agent = this.#newAgent(deps);
    await this.agent.start();
  }

  async stop(): Promise<void> {
    await this.agent.stop();
    await this.#system.shutdown();
    this.client.stop();
    await this.#options.mounter.unmountBelow(this.root);
    stoppedRoots.push(this.root);
  }

  /** Creates a pod that is bound to this node. */
  async run(name: string, spec: Partial<Pod['spec']>, metadata: object = {}): Promise<Pod> {
    return this.client.create('Pod', {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name, namespace: 'default', ...metadata },
      spec: { containers: [], nodeName: NODE, ...spec },
    });
  }

  /** A claim that is bound to a new volume of this source, as the cluster's controllers leave them. */
  async bindClaim(name: string, source: object, modes = ['ReadWriteOnce']): Promise<void> {
    const key = { namespace: 'default', name };
    const spec = { accessModes: modes, resources: { requests: { storage: '1Mi' } } };
    const claim = await this.client.create('PersistentVolumeClaim', {
      metadata: key,
      spec: { ...spec, storageClassName: '', volumeName: name },
    });
    const claimRef = { ...key, uid: claim.metadata.uid ?? '' };
    await this.client.create('PersistentVolume', {
      metadata: { name },
      spec: { accessModes: modes, capacity: { storage: '1Mi' }, claimRef, ...source },
    });
    await this.client.updateStatus('PersistentVolumeClaim', {
      ...claim,
      status: { phase: 'Bound' },
    });
  }

  async pod(name: string): Promise<Pod | undefined> {
    try {
      return await this.client.get('Pod', { namespace: 'default', name });
    } catch (error) {
      if (isNotFound(error)) return undefined;
      throw error;
    }
  }

  /** Waits until the pod in the API satisfies the condition, and returns it. */
  async podUntil(
    name: string,
    what: string,
    condition: (pod: Pod | undefined) => boolean,
    deadlineMs = 40_000,
  ): Promise<Pod | undefined> {
    let last: Pod | undefined;
    try {
      await until(`${name} ${what}`, deadlineMs, async () => {
        last = await this.pod(name);
        return condition(last);
      });
    } catch (error) {
      throw new Error(`${(error as Error).message}; it shows ${JSON.stringify(last?.status)}`);
    }
    return last;
  }

  get actors(): ActorSystem {
    return this.#system;
  }

  /** The uids of the pods that have an actor. */
  podActors(): string[] {
    return (this.supervisor()?.children ?? []).map(({ path }) => basename(path));
  }

  supervisor(): ActorInfo | undefined {
    return this.#system.tree().children.find(({ path }) => path.endsWith('/pods'));
  }

  async events(name: string): Promise<KindMap['Event'][]> {
    const { items } = await this.client.list('Event', { namespace: 'default' });
    return items.filter(({ involvedObject }) => involvedObject.name === name);
  }

  /** Waits for an event about the pod and returns its message. */
  async eventUntil(name: string, reason: string, deadlineMs = 10_000): Promise<string> {
    let message: string | undefined;
    await until(`event ${reason} about ${name}`, deadlineMs, async () => {
      message = (await this.events(name)).find((event) => event.reason === reason)?.message;
      return message !== undefined;
    });
    return message ?? '';
  }

  #newSystem(): ActorSystem {
    return createActorSystem(
      {
        clock: this.clock,
        random: seededRandom(2),
        logger: this.#options.logger ?? silentLogger,
      },
      { node: NODE },
    );
  }

  #newAgent(more: Partial<PodsAgentDeps> = {}): PodsAgent {
    const { runtime, mounter, deps, agent, logger = silentLogger } = this.#options;
    const { clock, root } = this;
    const details = new DetailsCollector({ runtime, clock }, { nodeName: NODE, root });
    return createPodsAgent(
      {
        client: this.client,
        random: seededRandom(3),
        actors: this.#system,
        runtime,
        network: this.network,
        tokens: {
          create: async ({ expirationSeconds }) => {
            this.tokensIssued++;
            const expiresAtMs = this.clock.nowMs() + expirationSeconds * 1000;
            return { token: `token-${this.tokensIssued}`, expiresAtMs };
          },
        },
        vault: VAULT,
        details: () => details.details(),
        clock: this.clock,
        log: logger,
        mounter,
        ...deps,
        ...more,
      },
      {
        nodeName: NODE,
        hostIPs: ['192.0.2.1'],
        root: this.root,
        version: 'v1.32.0-skein.test',
        // The default thresholds would evict pods when the disk of this machine is nearly full.
        evictionHard: ['memory.available<100Mi'],
        ...agent,
      },
    );
  }
}

/** The pod is up and every container ready. */
export function isReady(pod: Pod | undefined): boolean {
  return (
    pod?.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') ??
    false
  );
}
