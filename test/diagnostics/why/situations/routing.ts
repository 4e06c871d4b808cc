/** Ingresses, Gateways and routes that do not serve. */

import t from 'tap';
import { GATEWAY_KINDS } from '../../../../agents/common/routing/gateway/kinds.ts';
import {
  PROXY_ANNOTATION,
  SHARED_INGRESS_SERVICE,
} from '../../../../agents/common/routing/ingress-services.ts';
import { PORTS_RECORD } from '../../../../agents/common/routing/proxy-ports.ts';
import { REFUSAL_REPEAT_MS } from '../../../../agents/node/ingress/proxy-state.ts';
import { installGatewayDefinitions } from '../../../agents/cluster/gateway-definitions/install.ts';
import { inDefault, Scene, type Situation } from './harness.ts';
import { create, DAY_MS, key, patch, serveWeb, tlsSecret } from './steps.ts';
// Loaded ahead: virtual time does not wait for an import.
import '../../../../agents/cluster/ingress/reconcile-routing.ts';

const apiVersion = 'gateway.networking.k8s.io/v1';
const ingress = { controllers: ['ingress'], subject: inDefault('Ingress', 'web') };
const route = {
  controllers: ['ingress'],
  subject: { apiVersion, kind: 'HTTPRoute', ...key('web') },
};
const QUOTA = { namespace: 'kube-system', name: 'none' };
const TO_WEB = [{ name: 'web', port: 80 }];
const TLS = { tls: [{ hosts: ['web.test'], secretName: 'tls' }] };

const NGINX = 'nginx.ingress.kubernetes.io';
const BASIC_AUTH = { [`${NGINX}/auth-type`]: 'basic', [`${NGINX}/auth-secret`]: 'users' };
const OUTSIDE_AUTH = { [`${NGINX}/auth-url`]: 'https://login.example.test/check' };
const FAR = { type: 'ExternalName', externalName: 'far.test' };

function rules(name: string, number: number, { host = 'web.test', path = '/' } = {}) {
  const backend = { service: { name, port: { number } } };
  return {
    rules: [{ host, http: { paths: [{ path, pathType: 'Prefix', backend }] } }],
  };
}

/** Plays the nodes' proxies and the load balancer. */
async function startRouting(scene: Scene): Promise<void> {
  await scene.client.create('Namespace', { metadata: { name: 'kube-system' } });
  await reportProxy(scene, { addresses: [], ports: [] });
  await serveWeb(scene);
}

/** Node a's proxy listens on every recorded port, and the ingress Service has an address. */
export async function openIngressService(scene: Scene): Promise<void> {
  const { client } = scene;
  await scene.settle(() => client.informer('Service').get(SHARED_INGRESS_SERVICE) !== undefined);
  await reportProxy(scene, { addresses: ['10.244.9.0'], ports: recordedPorts(scene) });
  const body = { status: { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } } };
  await client.patch(
    'Service',
    SHARED_INGRESS_SERVICE,
    { type: 'merge', body },
    { subresource: 'status' },
  );
}

function recordedPorts({ client }: Scene): number[] {
  return Object.values(client.informer('ConfigMap').get(PORTS_RECORD)?.data ?? {}).map(Number);
}

function reportProxy(scene: Scene, report: object) {
  const annotations = { [PROXY_ANNOTATION]: JSON.stringify(report) };
  return patch(scene, 'Node', 'a', { metadata: { annotations } });
}

export const addIngress =
  (spec: object, annotations: object = {}) =>
  async (scene: Scene) => {
    await startRouting(scene);
    const metadata = { ...key('web'), annotations };
    await create(scene, 'Ingress', 'web', { metadata, spec: { ...rules('web', 80), ...spec } });
  };
/** Its name makes it the older of two that are created in the same second. */
const addOlder = (spec: object) => (scene: Scene) => create(scene, 'Ingress', 'old', { spec });
const remove = (kind: Parameters<typeof create>[1], name: string) => (scene: Scene) =>
  scene.client.delete(kind, key(name));
const inTurn =
  (...steps: ((scene: Scene) => Promise<unknown>)[]) =>
  async (scene: Scene) => {
    for (const step of steps) await step(scene);
  };
const editIngress = (spec: object) => (scene: Scene) => patch(scene, 'Ingress', 'web', { spec });

/** The pods run on another node than the proxy, whose `report` is added to. */
const admitOnly = (peer: object, report: object) => async (scene: Scene) => {
  await patch(scene, 'Node', 'a', { spec: { unschedulable: true } });
  await inTurn(addIngress({}), openIngressService)(scene);
  await reportProxy(scene, { addresses: ['10.244.9.0'], ports: recordedPorts(scene), ...report });
  await patch(scene, 'Node', 'a', { spec: { unschedulable: false } });
  const spec = { podSelector: {}, ingress: [{ from: [peer] }] };
  await create(scene, 'NetworkPolicy', 'own', { spec });
};

function patchPolicyAsTold(scene: Scene) {
  const body = scene.explain(ingress.subject)?.remedies[0]?.patch?.body ?? [];
  return scene.client.patch('NetworkPolicy', key('own'), { type: 'json', body } as never);
}

/** Plays a node's ingress agent. */
const refuse = (kind: 'Ingress' | 'Secret' | 'Service', name: string) => async (scene: Scene) => {
  await scene.settle(
    () => scene.explain(ingress.subject)?.cause.match(/is served|not verified/) != null,
  );
  await create(scene, 'Event', 'refusal', {
    type: 'Warning',
    reason: 'NotServed',
    message: 'On node a: refused',
    involvedObject: inDefault(kind, name),
    lastTimestamp: `${new Date(scene.cluster.clock.nowMs()).toISOString().slice(0, 19)}Z`,
  });
};

export const addRoute = (gatewaySpec: object, routeSpec: object) => async (scene: Scene) => {
  await installGatewayDefinitions(scene.client, ['GatewayClass', 'Gateway', 'HTTPRoute']);
  await startRouting(scene);
  const add = (kind: keyof typeof GATEWAY_KINDS, name: string, spec: object) =>
    create(scene, GATEWAY_KINDS[kind], name, { apiVersion, kind, spec });
  await add('GatewayClass', 'skein', { controllerName: 'skein.io/gateway' });
  const listeners = [{ name: 'http', port: 80, protocol: 'HTTP', hostname: 'web.test' }];
  await add('Gateway', 'edge', { gatewayClassName: 'skein', listeners, ...gatewaySpec });
  await add('HTTPRoute', 'web', {
    parentRefs: [{ name: 'edge' }],
    rules: [{ backendRefs: TO_WEB }],
    ...routeSpec,
  });
};
const editRoute = (spec: object) => (scene: Scene) =>
  patch(scene, GATEWAY_KINDS.HTTPRoute, 'web', { spec });

const addOlderRoute = (kind: 'HTTPRoute', spec: object) => (scene: Scene) =>
  create(scene, GATEWAY_KINDS[kind], 'old', {
    apiVersion,
    kind,
    spec: { parentRefs: [{ name: 'edge' }], rules: [{ backendRefs: TO_WEB }], ...spec },
  });
const under = (value: string) => ({
  rules: [{ matches: [{ path: { type: 'PathPrefix', value } }], backendRefs: TO_WEB }],
});
const addCertificate = async (scene: Scene) =>
  create(scene, 'Secret', 'tls', await tlsSecret(scene, 1));
const httpsListener = (hostname?: string) => ({
  listeners: [
    {
      name: 'https',
      port: 443,
      protocol: 'HTTPS',
      ...(hostname && { hostname }),
      tls: { certificateRefs: [{ name: 'tls' }] },
    },
  ],
});

export const ROUTING: readonly Situation[] = [
  {
    ...ingress,
    name: 'an Ingress names a missing Service',
    setUp: addIngress(rules('wep', 80)),
    reason: 'ServiceNotFound',
    cause: /cannot serve web.test\/: Service default\/wep does not exist \(did you mean web\?\)/,
    mend: editIngress(rules('web', 80)),
  },
  {
    ...ingress,
    name: "an Ingress names the pods' port instead of the Service's",
    setUp: addIngress(rules('web', 8080)),
    reason: 'ServicePortNotFound',
    cause: /Service default\/web has no port 8080, only 80 \(http\)/,
    mend: editIngress(rules('web', 80)),
  },
  {
    ...ingress,
    name: 'an Ingress of a class that does not exist',
    setUp: addIngress({ ingressClassName: 'traefik' }),
    reason: 'NoIngressClass',
    cause: /IngressClass traefik does not exist/,
    command: /"ingressClassName":"skein"/,
    mend: editIngress({ ingressClassName: 'skein' }),
  },
  {
    ...ingress,
    name: 'an Ingress without its TLS Secret',
    setUp: addIngress(TLS),
    reason: 'TlsSecretNotFound',
    cause: /TLS Secret default\/tls does not exist/,
    mend: async (scene) => create(scene, 'Secret', 'tls', await tlsSecret(scene, 1)),
  },
  {
    ...ingress,
    name: 'an expired certificate',
    async setUp(scene) {
      await create(scene, 'Secret', 'tls', await tlsSecret(scene, 1));
      await addIngress(TLS)(scene);
      await openIngressService(scene);
      scene.laterMs = 2 * DAY_MS;
    },
    reason: 'CertificateExpired',
    cause: /certificate in Secret default\/tls expired on 2020-01-02/,
    culprit: inDefault('Secret', 'tls'),
    mend: async (scene) => patch(scene, 'Secret', 'tls', await tlsSecret(scene, 30)),
  },
  {
    name: "an expired certificate that only a Gateway's listener uses",
    controllers: ['ingress'],
    subject: inDefault('Secret', 'tls'),
    async setUp(scene) {
      await create(scene, 'Secret', 'tls', await tlsSecret(scene, 1));
      const tls = { certificateRefs: [{ name: 'tls' }] };
      const listeners = [{ name: 'https', port: 443, protocol: 'HTTPS', tls }];
      await addRoute({ listeners }, {})(scene);
      await openIngressService(scene);
      scene.laterMs = 2 * DAY_MS;
    },
    reason: 'CertificateExpired',
    cause: /certificate in Secret default\/tls expired on 2020-01-02 [\d:]+ UTC$/,
    culprit: inDefault('Secret', 'tls'),
    mend: async (scene) => patch(scene, 'Secret', 'tls', await tlsSecret(scene, 30)),
  },
  {
    ...route,
    name: 'a Gateway of a class that does not exist',
    setUp: addRoute({ gatewayClassName: 'istio' }, {}),
    reason: 'GatewayClassNotFound',
    cause: /Gateway default\/edge: GatewayClass istio does not exist/,
    culprit: { apiVersion, kind: 'Gateway', ...key('edge') },
    mend: (scene) =>
      patch(scene, GATEWAY_KINDS.Gateway, 'edge', { spec: { gatewayClassName: 'skein' } }),
  },
  {
    ...route,
    name: 'a route names a missing Gateway',
    setUp: addRoute({}, { parentRefs: [{ name: 'gate' }] }),
    reason: 'GatewayNotFound',
    cause: /Gateway default\/gate does not exist/,
    command: /edit httproute.gateway.networking.k8s.io\/web/,
    mend: editRoute({ parentRefs: [{ name: 'edge' }] }),
  },
  {
    ...route,
    name: "a route's hostname matches no listener",
    setUp: addRoute({}, { hostnames: ['shop.test'] }),
    reason: 'NoMatchingListenerHostname',
    cause: /\(parent edge\) is not served: .*hostname/i,
    mend: editRoute({ hostnames: ['web.test'] }),
  },
  {
    ...ingress,
    name: 'an Ingress answers 503 for want of its auth-secret',
    setUp: inTurn(addIngress({}, BASIC_AUTH), openIngressService),
    reason: 'InvalidAnnotation',
    cause: /answers web.test\/ with 503: auth-secret: Secret default\/users does not exist/,
    mend: (scene) => create(scene, 'Secret', 'users', { stringData: { auth: 'me:{PLAIN}word' } }),
  },
  {
    ...ingress,
    name: 'the auth-url of an Ingress leads to a Service without pods',
    async setUp(scene) {
      await addIngress({}, { [`${NGINX}/auth-url`]: 'http://login.default.svc/check' })(scene);
      const spec = { selector: { app: 'wbe' }, ports: [{ port: 80, targetPort: 'http' }] };
      await create(scene, 'Service', 'login', { spec });
      await openIngressService(scene);
      scene.laterMs = 60_000;
    },
    reason: 'SelectorMatchesNothing',
    cause: /selector app=wbe of Service default\/login/,
    mend: (scene) => patch(scene, 'Service', 'login', { spec: { selector: { app: 'web' } } }),
  },
  {
    ...ingress,
    name: 'the auth-url of an Ingress leads out of the cluster',
    setUp: inTurn(addIngress({}, OUTSIDE_AUTH), openIngressService),
    reason: 'NotProbed',
    cause: /has no known fault, but is not verified: .* outside the cluster/,
  },
  {
    ...ingress,
    name: 'a node cannot resolve the auth-url of an Ingress',
    setUp: inTurn(addIngress({}, OUTSIDE_AUTH), openIngressService, refuse('Ingress', 'web')),
    reason: 'NotServed',
    cause: /Ingress default\/web is not served in full: On node a: refused/,
    mend: async (scene) => {
      scene.laterMs = 2 * REFUSAL_REPEAT_MS;
    },
  },
  {
    ...ingress,
    name: 'a node cannot resolve the ExternalName behind an Ingress',
    setUp: inTurn(
      addIngress(rules('far', 80)),
      (scene) => create(scene, 'Service', 'far', { spec: FAR }),
      openIngressService,
      refuse('Service', 'far'),
    ),
    reason: 'NotServed',
    cause:
      /cannot serve web.test\/: Service default\/far is not served in full: On node a: refused/,
    culprit: inDefault('Service', 'far'),
    mend: editIngress(rules('web', 80)),
  },
  {
    ...ingress,
    name: 'HAProxy refuses the certificate of an Ingress',
    setUp: inTurn(addIngress(TLS), addCertificate, openIngressService, refuse('Secret', 'tls')),
    reason: 'NotServed',
    cause: /no valid certificate: Secret default\/tls is not served in full: On node a: refused/,
    culprit: inDefault('Secret', 'tls'),
    mend: async (scene) => patch(scene, 'Secret', 'tls', await tlsSecret(scene, 30)),
  },
  {
    ...ingress,
    name: 'an older Ingress has the path',
    setUp: inTurn(addIngress({}), addOlder(rules('web', 80)), openIngressService),
    reason: 'Conflict',
    cause: /gets no requests for web.test\/: .*already served by Ingress\/default\/old/,
    mend: remove('Ingress', 'old'),
  },
  {
    ...ingress,
    name: 'another namespace owns the host of an Ingress',
    async setUp(scene) {
      const annotations = { [`${NGINX}/permanent-redirect`]: 'https://shop.test' };
      const metadata = { namespace: 'bank', name: 'old', annotations };
      await scene.client.create('Namespace', { metadata: { name: 'bank' } });
      await create(scene, 'Ingress', 'old', { metadata, spec: rules('none', 80) });
      await addIngress(rules('web', 80, { path: '/cart' }))(scene);
    },
    reason: 'NotShared',
    cause: /Ingress default\/web gets no requests for web.test\/cart: /,
    command: /^kubectl -n bank annotate ingress old skein.io\/share-with=default\n.* edit /,
    mend: editIngress(rules('web', 80, { host: 'cart.test' })),
  },
  {
    ...ingress,
    name: "an Ingress has another host's certificate",
    setUp: inTurn(
      addIngress({
        ...rules('web', 80, { host: 'shop.test' }),
        tls: [{ hosts: ['shop.test'], secretName: 'tls' }],
      }),
      addCertificate,
    ),
    reason: 'WrongCertificate',
    cause:
      /certificate for shop.test: clients get that of Secret default\/tls, which is for .*web.test/,
    mend: editIngress({ ...rules('web', 80), ...TLS }),
  },
  {
    ...ingress,
    name: 'an Ingress asks for TLS without any certificate',
    setUp: addIngress({ tls: [{ hosts: ['web.test'] }] }),
    reason: 'SelfSignedCertificate',
    cause: /certificate for web.test: clients get a self-signed one/,
    mend: inTurn(addCertificate, editIngress(TLS)),
  },
  {
    ...ingress,
    name: 'an annotation of an Ingress is ignored',
    setUp: addIngress({}, { [`${NGINX}/proxy-body-size`]: 'large' }),
    reason: 'InvalidAnnotation',
    cause: /has a warning: .*proxy-body-size/,
    mend: (scene) => patch(scene, 'Ingress', 'web', { metadata: { annotations: null } }),
  },
  {
    ...ingress,
    name: 'an Ingress has an address, but no proxy runs',
    async setUp(scene) {
      await inTurn(addIngress({}), openIngressService)(scene);
      await reportProxy(scene, { addresses: [], ports: [], failure: 'not-installed' });
      scene.laterMs = 60_000;
    },
    reason: 'NoProxy',
    cause: /Ingress default\/web is not served: .*Install the package haproxy/,
    mend: openIngressService,
  },
  {
    ...ingress,
    name: 'an Ingress whose pods are starting is not called served',
    async setUp(scene) {
      await inTurn(addIngress({}), openIngressService)(scene);
      scene.nodes.stop();
      for (const { metadata } of scene.cluster.list('Pod')) {
        const status = { conditions: [{ type: 'Ready', status: 'False' }] };
        await patch(scene, 'Pod', metadata.name, { status });
      }
    },
    reason: 'PodsStarting',
    cause: /cannot serve web.test\/: Service default\/web has no ready pod yet/,
  },
  {
    ...ingress,
    name: 'a NetworkPolicy admits its own namespace, and not the proxy',
    setUp: admitOnly({ podSelector: {} }, { uid: 99 }),
    reason: 'BlockedByPolicy',
    cause: /NetworkPolicy default\/own does not admit the proxy of node a to the pods of Service/,
    culprit: inDefault('NetworkPolicy', 'own'),
    mend: patchPolicyAsTold,
  },
  {
    ...ingress,
    name: 'a NetworkPolicy selects the proxy, whose node reports no user',
    setUp: admitOnly({ namespaceSelector: {} }, {}),
    reason: 'BlockedByPolicy',
    cause: /NetworkPolicy default\/own does not admit the proxy of node a to the pods of Service/,
    culprit: inDefault('NetworkPolicy', 'own'),
    mend: patchPolicyAsTold,
  },
  {
    ...ingress,
    controllers: ['ingress', 'quota'],
    name: 'a quota refuses the ingress Service of an Ingress',
    async setUp(scene) {
      await startRouting(scene);
      await scene.client.create('ResourceQuota', {
        metadata: QUOTA,
        spec: { hard: { services: '0' } },
      });
      await create(scene, 'Ingress', 'web', { spec: rules('web', 80) });
      await scene.settle(() => recordedPorts(scene).length > 0);
      await reportProxy(scene, { addresses: [], ports: recordedPorts(scene) });
      scene.laterMs = 60_000;
    },
    reason: 'SyncEntranceFailed',
    cause: /is not served: Service kube-system\/skein-ingress cannot be set up: .*quota/,
    mend: inTurn(({ client }) => client.delete('ResourceQuota', QUOTA), openIngressService),
  },
  {
    ...ingress,
    name: 'an Ingress that only redirects needs no Service',
    setUp: inTurn(
      addIngress(rules('none', 80), { [`${NGINX}/permanent-redirect`]: 'https://shop.test' }),
      openIngressService,
    ),
    reason: 'Serving',
    cause: /is served at 192.0.2.1/,
  },
  {
    ...route,
    name: 'an older route takes every request of the host',
    setUp: inTurn(addRoute({}, {}), addOlderRoute('HTTPRoute', {})),
    reason: 'Conflict',
    cause: /HTTPRoute default\/web gets no requests for .*comes first/,
    mend: remove(GATEWAY_KINDS.HTTPRoute, 'old'),
  },
  {
    ...route,
    name: 'an older route has the same path',
    setUp: inTurn(addRoute({}, under('/cart')), addOlderRoute('HTTPRoute', under('/cart'))),
    reason: 'Conflict',
    cause: /gets no requests for web.test\/cart: HTTPRoute default\/old comes first/,
    mend: editRoute(under('/cart/items')),
  },
  {
    ...route,
    name: 'a rule of a route has no backend',
    setUp: addRoute({}, { rules: [{}] }),
    reason: 'NoBackend',
    cause: /answers web.test\/ with 500/,
    mend: editRoute(under('/')),
  },
  {
    ...route,
    name: "a route's hostname is not in its listener's certificate",
    setUp: inTurn(addRoute(httpsListener(), { hostnames: ['shop.test'] }), addCertificate),
    reason: 'WrongCertificate',
    cause: /HTTPRoute default\/web has no valid certificate for shop.test/,
    mend: editRoute({ hostnames: ['web.test'] }),
  },
  {
    controllers: ['ingress'],
    name: "a listener has another host's certificate",
    subject: { apiVersion, kind: 'Gateway', ...key('edge') },
    setUp: inTurn(addRoute(httpsListener('shop.test'), {}), addCertificate),
    reason: 'WrongCertificate',
    cause: /Gateway default\/edge has no valid certificate for shop.test/,
    mend: (scene) =>
      patch(scene, GATEWAY_KINDS.Gateway, 'edge', { spec: httpsListener('web.test') }),
  },
  {
    ...route,
    name: 'a route is accepted, but the listener that admits it is invalid',
    setUp: addRoute(httpsListener(), {}),
    reason: 'TlsSecretNotFound',
    cause: /TLS Secret default\/tls does not exist/,
    mend: addCertificate,
  },
  {
    ...route,
    name: 'a route that nothing hides is served',
    setUp: inTurn(addRoute({}, {}), addOlderRoute('HTTPRoute', under('/cart')), openIngressService),
    reason: 'Accepted',
    cause: /is accepted and served/,
  },
];

/** Declares the tests of what a user with few permissions learns. */
export function testRoutingPermissions(): void {
  t.test("why: the translation's warnings are for those who may read Events", async (t) => {
    const scene = await Scene.start(t, ingress);
    await addIngress({}, BASIC_AUTH)(scene);
    await scene.settle(() => scene.explain(ingress.subject)?.reason === 'InvalidAnnotation');
    scene.mayRead = ({ kind }) => kind === 'Ingress';
    const answer = scene.explain(ingress.subject);
    t.match(answer, { severity: 'error', cause: /with 503: you may not read the Events/ });
    t.notMatch(JSON.stringify(answer), /users/);
  });

  t.test('why: a user who may not read Secrets learns of an expired certificate', async (t) => {
    const scene = await Scene.start(t, ingress);
    await inTurn(addCertificate, addIngress(TLS), openIngressService)(scene);
    scene.mayRead = ({ kind }) => kind !== 'Secret';
    await scene.settle(() => scene.explain(ingress.subject)?.reason === 'Serving');
    t.match(scene.explain(ingress.subject), { reason: 'Serving' });
    scene.laterMs = 2 * DAY_MS;
    t.match(scene.explain(ingress.subject), {
      reason: 'CertificateExpired',
      cause: /for web.test: clients get a certificate that expired on 2020-01-02/,
    });
  });

  for (const [{ subject, ...options }, add] of [
    [ingress, addIngress({})],
    [route, addRoute({}, {})],
  ] as const) {
    t.test(`why: an ${subject.kind} with a hidden backend is not called served`, async (t) => {
      const scene = await Scene.start(t, options);
      await inTurn(add, openIngressService)(scene);
      await scene.settle(() => /served( at|$)/.test(scene.explain(subject)?.cause ?? ''));
      for (const hidden of ['Service', 'Pod']) {
        scene.mayRead = ({ kind }) => kind !== hidden;
        t.match(scene.explain(subject), { severity: 'unknown', reason: 'BackendHidden' }, hidden);
      }
    });
  }
}
