/** Nodes, deletions and API extensions in trouble. */

import { createNodeLifecycleController } from '../../../../agents/cluster/node-lifecycle/node-lifecycle-controller.ts';
import {
  HEARTBEAT_MS,
  type NodeHeartbeat,
  type ReportedReadiness,
} from '../../../../agents/cluster/node-lifecycle/protocol.ts';
import { NODE_SHUTTING_DOWN } from '../../../../agents/common/host-state.ts';
import { UNDIALABLE_ANNOTATION } from '../../../../agents/common/undialable.ts';
import type { ActorRef } from '../../../../src/actors/types.ts';
import type { KindName } from '../../../../src/client/types.ts';
import { refTo } from '../../../../src/diagnostics/why/common/refs.ts';
import { silentLogger as logger } from '../../../../src/lib/logger.ts';
import { deployment, service } from '../../../agents/cluster/objects.ts';
import { node } from '../../../agents/cluster/support.ts';
import { inDefault, type Scene, type Situation } from './harness.ts';
import { create, patch, serveWeb } from './steps.ts';

const B = refTo('Node', undefined, 'b');
const WIDGETS = 'widgets.example.com' as KindName;
const cordon = (scene: Scene, unschedulable: boolean) =>
  patch(scene, 'Node', 'b', { spec: { unschedulable } });

/** Node b fails under the real lifecycle controller, with a pod on it, and then recovers. */
function failing(failure: {
  hostAnswers?: boolean;
  ready?: ReportedReadiness;
  isBehindNat?: boolean;
}) {
  let isFailing = true;
  async function setUp(scene: Scene): Promise<void> {
    await serveWeb(scene);
    const annotations = { [UNDIALABLE_ANNOTATION]: 'a' };
    if (failure.isBehindNat) await patch(scene, 'Node', 'b', { metadata: { annotations } });
    const { client, clock, random, system, term } = scene.cluster;
    const probeHost = async () => failure.hostAnswers ?? false;
    const controller = createNodeLifecycleController(
      { client, clock, random, logger },
      { probeHost },
    );
    const scope = { term, signal: new AbortController().signal };
    const actor = system.spawn(controller.behaviour(scope), {
      name: 'lifecycle',
    }) as ActorRef<NodeHeartbeat>;
    const beat = (): void => {
      const heartbeat = {
        kind: 'heartbeat' as const,
        sentAtMonotonic: clock.monotonicMs(),
        peersHeard: [],
        load: 0,
      };
      actor.tell({ ...heartbeat, node: 'a' });
      if (!isFailing) actor.tell({ ...heartbeat, node: 'b' });
      else if (failure.ready) actor.tell({ ...heartbeat, node: 'b', ready: failure.ready });
      clock.after(HEARTBEAT_MS, beat);
    };
    beat();
  }
  async function mend(scene: Scene): Promise<void> {
    isFailing = false;
    for (const pod of scene.cluster.list('Pod')) await scene.nodes.setReady(pod, true);
  }
  return { setUp, mend, subject: B, culprit: B };
}

function pressure(
  type: string,
  cause: RegExp,
  details: { reason?: string; message?: string } = {},
): Situation {
  const report = (status: string) => (scene: Scene) => {
    const conditions = [...(node('b').status?.conditions ?? []), { type, status, ...details }];
    return patch(scene, 'Node', 'b', { status: { conditions } });
  };
  return {
    name: `a node with ${type}`,
    setUp: report('True'),
    subject: B,
    reason: details.reason ?? type,
    cause,
    mend: report('False'),
  };
}

const widgetStatus = (status: string) => ({
  status: {
    conditions: [
      null,
      { type: 'Ready', status, reason: 'NoLicence', message: 'the licence\nhas ended' },
    ],
  },
});

function network(status: string, reason: string, cause: RegExp): Situation {
  const report = (condition: object) => (scene: Scene) => {
    const own = { type: 'NetworkUnavailable', message: 'UDP is dropped; open it', ...condition };
    const conditions = [...(node('b').status?.conditions ?? []), own];
    return patch(scene, 'Node', 'b', { status: { conditions } });
  };
  return {
    name: `a node whose NetworkUnavailable is ${status} for ${reason}`,
    setUp: report({ status, reason }),
    subject: B,
    reason: 'NetworkUnavailable',
    cause,
    mend: report({ status: 'False', reason: 'PodNetworkWorks' }),
  };
}

export const CLUSTER: readonly Situation[] = [
  network('True', 'TunnelBlocked', /Node b has no pod network: UDP is dropped$/),
  network('Unknown', 'TunnelBlocked', /does not reach the pods of all nodes: UDP is dropped$/),
  network('False', 'SomeNodesUnreachable', /does not reach the pods of all nodes/),
  {
    name: 'a node shuts down',
    ...failing({
      ready: { status: 'False', reason: 'KubeletNotReady', message: NODE_SHUTTING_DOWN },
    }),
    reason: 'ShuttingDown',
    cause: /Node b is shutting down/,
  },
  {
    name: 'a host is down',
    ...failing({}),
    reason: 'HostDown',
    cause: /Node b is down or cut off/,
  },
  {
    name: 'a host behind NAT does not answer',
    ...failing({ isBehindNat: true }),
    reason: 'HostDown',
    cause: /behind NAT.*its pods may still run, but Services send them no traffic/,
  },
  {
    name: 'a Skein process is down',
    ...failing({ hostAnswers: true }),
    reason: 'ProcessDown',
    cause: /Skein process on node b is down or stuck; its host answers/,
  },
  {
    name: 'a container runtime is down',
    ...failing({
      ready: { status: 'False', reason: 'KubeletNotReady', message: 'containerd does not answer' },
    }),
    reason: 'RuntimeDown',
    cause: /Node b cannot run containers: containerd does not answer/,
  },
  pressure('Impaired', /Node b has a broken disk: a write does not end$/, {
    reason: 'DiskFault',
    message: 'a write does not end',
  }),
  pressure('DiskPressure', /Node b has a full disk/),
  pressure('MemoryPressure', /Node b is low on memory/),
  pressure('NetworkRulesRefused', /kernel of node b refuses nftables rules: no policies$/, {
    reason: 'NetworkPolicyNotEnforced',
    message: 'no policies; run the doctor',
  }),
  {
    name: 'a cordoned node',
    setUp: (scene) => cordon(scene, true),
    subject: B,
    reason: 'Cordoned',
    cause: /Node b is cordoned/,
    command: /^kubectl uncordon b$/,
    mend: (scene) => cordon(scene, false),
  },
  {
    name: 'a PodDisruptionBudget blocks a drain',
    controllers: ['disruption'],
    async setUp(scene) {
      await serveWeb(scene);
      const spec = { minAvailable: 2, selector: { matchLabels: { app: 'web' } } };
      await create(scene, 'PodDisruptionBudget', 'web', { spec });
      await cordon(scene, true);
    },
    subject: inDefault('PodDisruptionBudget', 'web'),
    reason: 'BudgetBlocks',
    cause: /blocks the drain of node b: it needs 2 ready pods and has 2/,
    mend: (scene) => cordon(scene, false),
  },
  {
    name: 'a PodDisruptionBudget selects no pod',
    controllers: ['disruption'],
    async setUp(scene) {
      const spec = { minAvailable: 1, selector: { matchLabels: { app: 'none' } } };
      await create(scene, 'PodDisruptionBudget', 'web', { spec });
    },
    subject: inDefault('PodDisruptionBudget', 'web'),
    reason: 'NoPods',
    cause: /protects nothing/,
  },
  {
    name: 'a finalizer keeps a Namespace terminating',
    controllers: ['namespace'],
    async setUp(scene) {
      await scene.client.create('Namespace', { metadata: { name: 'old' } });
      const metadata = { namespace: 'old', name: 'kept', finalizers: ['example.com/backup'] };
      await scene.client.create('ConfigMap', { metadata });
      await scene.client.delete('Namespace', { name: 'old' });
      scene.laterMs = 120_000;
    },
    subject: refTo('Namespace', undefined, 'old'),
    reason: 'StuckFinalizer',
    cause: /old is stuck terminating: ConfigMap old\/kept .* finalizer example.com\/backup/,
    command: /-n old patch configmap\/kept .*"finalizers":null/,
    culprit: refTo('ConfigMap', 'old', 'kept'),
    mend({ client }) {
      const body = { metadata: { finalizers: null } };
      return client.patch('ConfigMap', { namespace: 'old', name: 'kept' }, { type: 'merge', body });
    },
  },
  {
    name: "a webhook's server is scaled to zero",
    async setUp(scene) {
      await scene.cluster.apply([deployment('guard', { replicas: 0 }), service('guard', 'guard')]);
      const clientConfig = { service: { namespace: 'default', name: 'guard', port: 80 } };
      const webhook = {
        name: 'guard.example.com',
        clientConfig,
        sideEffects: 'None',
        admissionReviewVersions: ['v1'],
      };
      await create(scene, 'ValidatingWebhookConfiguration', 'guard', { webhooks: [webhook] });
    },
    subject: refTo('ValidatingWebhookConfiguration', undefined, 'guard'),
    reason: 'ScaledToZero',
    cause: /guard.example.com refuses every request .* Deployment default\/guard is scaled to zero/,
    command: /^kubectl -n default scale deployment\/guard --replicas=1$/m,
    mend: (scene) => patch(scene, 'Deployment', 'guard', { spec: { replicas: 1 } }),
  },
  {
    name: 'an APIService whose server was uninstalled',
    async setUp(scene) {
      const spec = {
        group: 'example.com',
        version: 'v1',
        groupPriorityMinimum: 1,
        versionPriority: 1,
      };
      await create(scene, 'APIService', 'v1.example.com', {
        spec: { ...spec, service: { namespace: 'default', name: 'adapter' } },
      });
      const conditions = [{ type: 'Available', status: 'False', reason: 'ServiceNotFound' }];
      await patch(scene, 'APIService', 'v1.example.com', { status: { conditions } });
    },
    subject: refTo('APIService', undefined, 'v1.example.com'),
    reason: 'ServiceNotFound',
    cause: /v1.example.com is unavailable: Service default\/adapter does not exist/,
    mend: ({ client }) => client.delete('APIService', { name: 'v1.example.com' }),
  },
  {
    name: 'a custom resource is not ready',
    async setUp(scene) {
      const schema = {
        openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
      };
      const versions = [
        { name: 'v1', served: true, storage: true, schema, subresources: { status: {} } },
      ];
      const names = { plural: 'widgets', kind: 'Widget' };
      await create(scene, 'CustomResourceDefinition', WIDGETS, {
        spec: { group: 'example.com', scope: 'Namespaced', names, versions },
      });
      await create(scene, WIDGETS, 'one', { apiVersion: 'example.com/v1', kind: 'Widget' });
      await patch(scene, WIDGETS, 'one', widgetStatus('False'));
      scene.laterMs = 120_000;
    },
    subject: { apiVersion: 'example.com/v1', kind: 'Widget', namespace: 'default', name: 'one' },
    reason: 'NoLicence',
    cause: /Widget default\/one reports that Ready is False \(NoLicence\): the licence has ended/,
    mend: (scene) => patch(scene, WIDGETS, 'one', widgetStatus('True')),
  },
];
