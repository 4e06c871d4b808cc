/** Services behind which nothing answers. */

import { writeDefaultPool } from '../../../../agents/common/default-pool.ts';
import { BALANCER_CONDITION, PORTS_ANNOTATION } from '../../../../agents/common/load-balancers.ts';
import { refTo } from '../../../../src/diagnostics/why/common/refs.ts';
import { service } from '../../../agents/cluster/objects.ts';
import { inDefault, type Scene, type Situation } from './harness.ts';
import { create, key, patch, serveWeb } from './steps.ts';
// Loaded ahead: virtual time does not wait for an import.
import '../../../../agents/cluster/load-balancer/reconcile-services.ts';

const subject = inDefault('Service', 'web');
const BALANCED = { type: 'LoadBalancer' };
const edit = (spec: object) => (scene: Scene) => patch(scene, 'Service', 'web', { spec });
const sendingTo = (targetPort: number | string) => ({ ports: [{ port: 80, targetPort }] });
const admitting = (port: number) => ({
  spec: { podSelector: {}, ingress: [{ from: [{ podSelector: {} }], ports: [{ port }] }] },
});

/** The Service `first` gets its address before `web` asks for one. */
async function balanceTwo(scene: Scene): Promise<void> {
  const annotations = { [PORTS_ANNOTATION]: JSON.stringify({ 'TCP/80': true }) };
  for (const name of ['a', 'b']) await patch(scene, 'Node', name, { metadata: { annotations } });
  await scene.cluster.apply([service('first', 'web', BALANCED)]);
  await scene.cluster.pass(200);
  await serveWeb(scene, BALANCED);
}

async function report(scene: Scene, isUp: boolean): Promise<void> {
  const conditions = [{ type: 'Ready', status: isUp ? 'True' : 'Unknown' }];
  await patch(scene, 'Node', 'a', { status: { conditions } });
  for (const pod of scene.cluster.list('Pod')) await scene.nodes.setReady(pod, isUp);
}

export const SERVICES: readonly Situation[] = [
  {
    name: 'a healthy Service',
    setUp: (scene) => serveWeb(scene),
    subject,
    reason: 'Serving',
    cause: /sends to 2 of 2 pods/,
  },
  {
    name: "a typo in a Service's selector",
    setUp: (scene) => serveWeb(scene, { selector: { app: 'wbe' } }),
    subject,
    reason: 'SelectorMatchesNothing',
    cause: /selector app=wbe of Service default\/web matches no pod; pod web-\S+ has app=web$/,
    command: /^kubectl -n default set selector service\/web app=web$/,
    mend: edit({ selector: { app: 'web' } }),
  },
  {
    name: 'a selector with a label too many',
    setUp: (scene) => serveWeb(scene, { selector: { app: 'web', tier: 'front' } }),
    subject,
    reason: 'SelectorMatchesNothing',
    cause: /app=web,tier=front .* matches no pod; pod web-\S+ has app=web$/,
    mend: edit({ selector: { tier: null } }),
  },
  {
    name: 'a Service without selector and endpoints',
    async setUp(scene) {
      await serveWeb(scene, { selector: {} });
      scene.laterMs = 120_000;
    },
    subject,
    reason: 'NoEndpoints',
    cause: /no selector, and no EndpointSlice/,
    mend: edit({ selector: { app: 'web' } }),
  },
  {
    name: "a Service's pods are on a dead node",
    nodes: ['a'],
    async setUp(scene) {
      await serveWeb(scene);
      await report(scene, false);
    },
    subject,
    reason: 'HostDown',
    cause: /Node a is down or cut off/,
    culprit: refTo('Node', undefined, 'a'),
    mend: (scene) => report(scene, true),
  },
  {
    name: 'a targetPort whose name no pod has',
    setUp: (scene) => serveWeb(scene, sendingTo('web')),
    subject,
    reason: 'TargetPortNotFound',
    cause: /targetPort web, but its pods declare 8080 \(http\)/,
    command:
      /--type=json -p '\[\{"op":"replace","path":"\/spec\/ports\/0\/targetPort","value":8080\}\]'/,
    mend: edit(sendingTo(8080)),
  },
  {
    name: 'a targetPort with the wrong number',
    setUp: (scene) => serveWeb(scene, sendingTo(80)),
    subject,
    reason: 'TargetPortMismatch',
    cause: /targetPort 80, but its pods declare 8080/,
    mend: edit(sendingTo('http')),
  },
  {
    name: "a NetworkPolicy that opens the Service's port instead of the pods'",
    async setUp(scene) {
      await serveWeb(scene);
      await create(scene, 'NetworkPolicy', 'strict', admitting(80));
    },
    subject,
    reason: 'BlockedByPolicy',
    cause: /NetworkPolicy default\/strict admits no client to the pods of Service default\/web/,
    culprit: inDefault('NetworkPolicy', 'strict'),
    mend: (scene) => patch(scene, 'NetworkPolicy', 'strict', admitting(8080)),
  },
  {
    name: 'internalTrafficPolicy Local on a node without a pod',
    nodes: ['a', 'b', 'c'],
    setUp: (scene) => serveWeb(scene, { internalTrafficPolicy: 'Local' }),
    subject,
    reason: 'NoLocalEndpoint',
    cause: /clients on node [abc]: its internalTrafficPolicy is Local/,
    mend: edit({ internalTrafficPolicy: 'Cluster' }),
  },
  {
    name: "a LoadBalancer's port is taken",
    controllers: ['load-balancer'],
    setUp: balanceTwo,
    subject,
    reason: 'PortTaken',
    cause: /no external address: Port TCP\/80 .* another Service/,
    mend: (scene) => scene.client.delete('Service', key('first')),
  },
  {
    name: 'an AddressPool is exhausted',
    controllers: ['load-balancer'],
    async setUp(scene) {
      await writeDefaultPool(scene.client, ['192.0.2.9']);
      await balanceTwo(scene);
    },
    subject,
    reason: 'NoPoolAddress',
    cause: /No IPv4 address is free in AddressPool/,
    mend: (scene) => writeDefaultPool(scene.client, ['192.0.2.9-192.0.2.10']),
  },
  {
    name: 'externalTrafficPolicy Local with pods only on nodes that serve no load balancer',
    async setUp(scene) {
      await serveWeb(scene, { ...BALANCED, externalTrafficPolicy: 'Local' });
      const waiting = {
        type: BALANCER_CONDITION,
        status: 'False',
        reason: 'WaitingForNodes',
        message: 'b is an untrusted worker',
        lastTransitionTime: '2026-01-01T00:00:00Z',
      };
      await patch(scene, 'Service', 'web', { status: { conditions: [waiting] } });
      scene.laterMs = 120_000;
    },
    subject,
    reason: 'LoadBalancerPending',
    cause: /gets no external address/,
    command: /"externalTrafficPolicy":"Cluster"/,
    mend: edit({ type: 'NodePort' }),
  },
  {
    name: 'a loadBalancerClass without a controller',
    controllers: ['load-balancer'],
    async setUp(scene) {
      await serveWeb(scene, { ...BALANCED, loadBalancerClass: 'example.com/cloud' });
      scene.laterMs = 120_000;
    },
    subject,
    reason: 'LoadBalancerPending',
    cause: /no controller serves its loadBalancerClass example.com\/cloud/,
    mend: edit({ type: 'NodePort', loadBalancerClass: null }),
  },
];
