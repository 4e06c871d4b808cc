/**
 * A leader without network and disk: the store, the API's verbs, the controllers, and the feeds
 * that send changes to workers.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { rootCertificates } from 'node:tls';
import {
  CLUSTER_FENCE,
  createControllers,
  startStandbyCaches,
} from '../../../agents/cluster/index.ts';
import { statusPatch } from '../../../agents/node/pods/status/status-patch.ts';
import { createSingletonHost } from '../../../src/actors/singleton.ts';
import { createActorSystem } from '../../../src/actors/system.ts';
import { createPermissions } from '../../../src/api/auth/authorization-modes.ts';
import { createVerbs } from '../../../src/api/verbs/index.ts';
import { createLocalClient } from '../../../src/client/local-client.ts';
import type { Client } from '../../../src/client/types.ts';
import { hollowNode } from '../../../src/lab/hollow/agent.ts';
import { statusIn } from '../../../src/lab/hollow/pod-status.ts';
import type { HollowSpec } from '../../../src/lab/hollow/protocol.ts';
import { systemClock as clock } from '../../../src/lib/clock.ts';
import { encode } from '../../../src/lib/codec.ts';
import { createLogger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { VERSION } from '../../../src/lib/version.ts';
import {
  admissionPermissions,
  memberAuthorizer,
} from '../../../src/membership/member-permissions.ts';
import type { Pod } from '../../../src/resources/generated/kinds.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import { createReplicatedStore } from '../../../src/store/replicated-store.ts';
import { StoreState } from '../../../src/store/state.ts';
import type { Store } from '../../../src/store/types.ts';
import { prefixOf } from '../../../src/workers/followed.ts';
import { makeCall } from '../../../src/workers/replica/calls.ts';
import { Feeds } from '../../../src/workers/replica/feeds.ts';
import { fixedAuthority } from '../../../test/support/fixed-authority.ts';
import { applyAtOnce } from '../../../test/support/local-store.ts';

/** Room for 2,048 nodes. */
const CLUSTER_CIDR = '10.240.0.0/13';
const PENDING = Buffer.from('"phase":"Pending"');
const PODS = prefixOf('Pod');

const logger = createLogger('warn');
const random = seededRandom(1);

/** Runs until the process ends. */
export class Leader {
  readonly state = new StoreState({ monotonicMs: clock.monotonicMs });
  readonly store: Store;
  /** A client with an administrator's rights. */
  readonly client: Client;
  /** Counts what the leader has appended to its Raft log. */
  readonly log = { entries: 0, bytes: 0 };
  readonly #forWorkers: Client;
  readonly #feeds: Feeds;

  constructor() {
    const { state, log } = this;
    const { propose, readBarrier } = applyAtOnce(state);
    const afterTurn: typeof propose = async (data, ...options) => {
      log.entries++;
      log.bytes += data.length;
      await nextTurn();
      return propose(data, ...options);
    };
    const consensus = { propose: afterTurn, readBarrier };
    const store = createReplicatedStore({ state, clock, consensus });
    const common = { store, kinds: allKinds, clock, random, logger };
    const permissions = createPermissions(store, ['Node', 'RBAC']);
    const authorizer = memberAuthorizer(store, permissions);
    const verbs = createVerbs(
      { ...common, permissions: admissionPermissions(permissions, authorizer) },
      { mountServiceAccountTokens: true },
    );
    const api = { ...common, verbs, authorizer };
    const admin = { user: 'admin', groups: ['system:masters'] };
    this.store = store;
    this.client = createLocalClient(api, admin);
    this.#forWorkers = createLocalClient({ ...api, confinesNodes: true }, admin);
    this.#feeds = new Feeds({
      store,
      clock,
      log: logger,
      tokenKeyId: () => undefined,
    });
  }

  register(spec: HollowSpec): Promise<unknown> {
    const node = hollowNode({ ...spec, version: VERSION, isTainted: true }, clock.nowMs());
    return this.client.create('Node', node);
  }

  /**
   * Simulates a worker that starts with no objects: opens its feed, and reports each Pending pod
   * that it receives as Running.
   */
  serve({ name: node, address }: HollowSpec): void {
    const run = async (pod: Pod) => {
      const { namespace, name, uid = '' } = pod.metadata;
      const facts = { hostIP: address, podIPs: ['10.240.0.2'], nowMs: clock.nowMs() };
      const body = statusPatch(uid, pod.status, statusIn('Running', pod, facts));
      const patch = { type: 'strategic', body };
      const text = JSON.stringify(['Pod', { namespace, name }, patch, { subresource: 'status' }]);
      // Flush before and after the call, as `Sessions.call` does.
      feed.flush();
      await makeCall(
        { client: this.#forWorkers, store: this.store },
        { node, owns: (key) => feed.owns(key), isServing: false },
        { method: 'patch', manager: 'kubelet', text },
      );
      feed.flush();
    };
    const feed = this.#feeds.open({
      node,
      held: new Map(),
      async send(frame) {
        encode(frame);
        for (const [key, value] of frame.kind === 'changes' ? frame.changes : []) {
          const isNew = key.startsWith(PODS) && Buffer.isBuffer(value) && value.includes(PENDING);
          // A failure is an unhandled rejection, which ends the measurement.
          if (isNew) void nextTurn().then(() => run(JSON.parse(value.toString())));
        }
      },
      onFailure: (error) => {
        throw error;
      },
    });
  }

  startControllers(): void {
    const { client, store } = this;
    const host = createSingletonHost({
      clock,
      random,
      logger,
      fence: CLUSTER_FENCE,
      system: createActorSystem({ clock, random, logger }, { node: 'bench' }),
      claimFence: (fence, term) => store.claimFence(fence, term),
      onLeadership(listener) {
        listener({ kind: 'gained', term: 1 });
        return () => {};
      },
    });
    const controllers = createControllers(
      { client, clock, random, logger },
      {
        kinds: allKinds,
        authority: fixedAuthority(rootCertificates[0] ?? ''),
        nodeIpam: { clusterCidrs: [CLUSTER_CIDR] },
        nodeLifecycle: {
          liveness: {
            presenceOf: () => ({ kind: 'present', ready: undefined }),
            onChange: () => () => {},
          },
        },
      },
    );
    for (const { name, behaviour } of controllers) host.register(name, behaviour);
    startStandbyCaches(client, allKinds);
  }
}
