import t, { type Test } from 'tap';
import type { PreinstallOptions } from '../../../../agents/cluster/common/preinstall.ts';
import { definitionOf } from '../../../../agents/cluster/gateway-definitions/definitions/index.ts';
import {
  createGatewayDefinitionsController,
  REVISION,
} from '../../../../agents/cluster/gateway-definitions/gateway-definitions-controller.ts';
import { GATEWAY_KINDS } from '../../../../agents/common/routing/gateway/kinds.ts';
import {
  CLASS_NAME,
  GATEWAY_CONTROLLER,
  PROXY_ANNOTATION,
} from '../../../../agents/common/routing/ingress-services.ts';
import type { KindName } from '../../../../src/client/types.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { PREINSTALLED_LABEL } from '../../../../src/resources/apiextensions/preinstalled.ts';
import { type Loose, setUp } from '../../../api/verbs/harness.ts';
import { until as waitUntil } from '../../../support/dockerd.ts';
import { node, TestCluster } from '../support.ts';
import { ALL_GATEWAY_KINDS, foreignDefinition } from './install.ts';

const KIND = 'CustomResourceDefinition';
const DEFINITIONS = 'apiextensions.k8s.io/customresourcedefinitions';
const { GatewayClass, GRPCRoute, TCPRoute, TLSRoute, UDPRoute } = GATEWAY_KINDS;

async function start(t: Test) {
  const cluster = await TestCluster.start({ namespaces: [] });
  t.teardown(() => cluster.stop());
  const api = await setUp({}, { store: cluster.store });
  const { client, clock, random } = cluster;
  const definition = (name: string) => client.informer(KIND).get({ name });
  const labelOf = (name: string) => definition(name)?.metadata.labels?.[PREINSTALLED_LABEL];
  const ourClass = (): Loose => client.informer(GatewayClass).get({ name: CLASS_NAME });
  // The controller imports its definitions in real time.
  const until = (what: string, holds: () => boolean) =>
    waitUntil(what, 30_000, async () => {
      await cluster.pass(100);
      return holds();
    });
  return {
    cluster,
    api,
    definition,
    labelOf,
    ourClass,
    until,
    async lead(options?: PreinstallOptions) {
      await cluster.lead('custom-resources');
      const deps = { client, clock, random, logger: silentLogger };
      const created = createGatewayDefinitionsController(deps, options);
      cluster.spawn(`gateway-definitions-${cluster.term}`, created, cluster.term);
    },
    async addProxyNode() {
      const { metadata, ...rest } = node('a');
      const annotations = { [PROXY_ANNOTATION]: '{}' };
      await client.create('Node', { ...rest, metadata: { ...metadata, annotations } });
    },
    untilInstalled: () =>
      until('all is installed', () => {
        const isDone = (name: string) => definition(name) && !labelOf(name)?.endsWith('owned');
        const isAccepted = ourClass()?.status?.conditions[0].status === 'True';
        return Object.values(GATEWAY_KINDS).every(isDone) && isAccepted;
      }),
  };
}

t.test('gateway definitions: in a new cluster', async (t) => {
  const { cluster, api, definition, labelOf, ourClass, until, ...world } = await start(t);
  const { client } = cluster;
  let mayInstall = true;
  await world.lead({ mayInstall: () => mayInstall });
  await cluster.pass(200);
  t.same(cluster.list(KIND), [], 'nothing is installed while no node has a proxy');
  mayInstall = false;
  await world.addProxyNode();
  await cluster.pass(200);
  t.same(cluster.list(KIND), [], 'nor while an older release may be a member');
  mayInstall = true;
  cluster.clock.advance(5_000);
  await world.untilInstalled();
  t.equal(ourClass().spec.controllerName, GATEWAY_CONTROLLER);

  t.test("the class passes the validation that users' writes get, label or not", async (t) => {
    const { metadata, ...rest } = ourClass();
    const copy = { ...rest, metadata: { name: 'copy', labels: metadata.labels } };
    const created: Loose = await client.create(GatewayClass, copy);
    const updated = await client.updateStatus(GatewayClass, { ...created, status: rest.status });
    t.match(updated, { status: { supportedFeatures: rest.status.supportedFeatures } });
    const unfit = { ...copy, spec: { controllerName: 'no slash' } };
    await t.rejects(client.create(GatewayClass, unfit), /controllerName in body should match/);
  });

  t.test('the next leader writes nothing', async (t) => {
    await world.lead();
    const { resourceVersion } = await client.list(KIND);
    await cluster.pass(200);
    t.equal((await client.list(KIND)).resourceVersion, resourceVersion);
  });

  t.test('a deleted class comes back, also with its deleted definition', async (t) => {
    for (const [kind, name] of [
      [GatewayClass, CLASS_NAME],
      [KIND, GatewayClass],
    ] as [KindName, string][]) {
      const { uid } = ourClass().metadata;
      await client.delete(kind, { name });
      await cluster.pass(2_000);
      t.equal(ourClass(), undefined, 'not at once');
      cluster.clock.advance(5_000);
      await until('a new class', () => ![uid, undefined].includes(ourClass()?.metadata.uid));
    }
    await world.untilInstalled();
    t.equal(labelOf(GatewayClass), String(REVISION));
  });

  t.test('a server-side apply takes over without conflict, and objects stay', async (t) => {
    const route: Loose = {
      metadata: { namespace: 'default', name: 'db' },
      spec: { rules: [{ backendRefs: [{ name: 'db', port: 5432 }] }] },
      apiVersion: 'gateway.networking.k8s.io/v1',
      kind: 'TCPRoute',
    };
    await client.create(TCPRoute, route);
    for (const name of [TCPRoute, GRPCRoute]) {
      const target = api.target(DEFINITIONS, undefined, name);
      const patch = { type: 'apply', body: foreignDefinition(name, 'v1alpha2') } as const;
      await api.verbs.patch(api.context({ fieldManager: 'kubectl' }), target, patch);
      await cluster.pass(100);
      t.equal(labelOf(name), undefined);
      t.same(definition(name)?.status?.storedVersions, ['v1alpha2']);
    }
    t.match(await client.get(TCPRoute, route.metadata), { spec: route.spec });
  });

  t.test('a client-side apply takes over too; a label or annotation does not', async (t) => {
    const metadata = { labels: { team: 'a' }, annotations: { note: 'b' } };
    await client.patch(KIND, { name: UDPRoute }, { type: 'merge', body: { metadata } });
    t.equal(labelOf(UDPRoute), String(REVISION));
    const body = foreignDefinition(UDPRoute, 'v1alpha2');
    await client.patch(KIND, { name: UDPRoute }, { type: 'merge', body });
    t.same(definition(UDPRoute)?.metadata.labels, { team: 'a' });
    await t.rejects(
      client.patch(
        KIND,
        { name: UDPRoute },
        { type: 'merge', body: foreignDefinition(UDPRoute, 'v1') },
      ),
      /v1alpha2 was previously a storage version/,
      'from then on stored versions count as for any definition',
    );
  });
});

t.test("gateway definitions: older ones are replaced, newer ones and users' are not", async (t) => {
  const { cluster, definition, labelOf, ourClass, ...world } = await start(t);
  const newer = String(REVISION + 1);
  const users = ALL_GATEWAY_KINDS.map((kind) => GATEWAY_KINDS[kind])
    .filter((name) => name !== TCPRoute && name !== TLSRoute && name !== UDPRoute)
    .map((name) => foreignDefinition(name, 'v1beta1'));
  const kept = [...users, foreignDefinition(TLSRoute, 'v1', newer)];
  await cluster.apply([
    ...kept,
    foreignDefinition(TCPRoute, 'v1', String(REVISION - 1)),
    foreignDefinition(UDPRoute, 'v2', `${newer}-owned`),
  ]);
  const before = kept.map(({ metadata }) => definition(metadata.name));
  await world.addProxyNode();
  await world.lead();
  await world.untilInstalled();
  await world.until('an upgrade', () => labelOf(TCPRoute) === String(REVISION));

  const after = kept.map(({ metadata }) => definition(metadata.name));
  t.same(after, before);
  t.same(definition(TCPRoute)?.spec.versions, definitionOf('TCPRoute').spec.versions);
  t.equal(labelOf(UDPRoute), newer, 'the write of a newer leader is completed');
  t.match(definition(UDPRoute)?.spec.versions, [{ name: 'v2' }]);
  t.equal(ourClass().apiVersion, 'gateway.networking.k8s.io/v1beta1');
});
