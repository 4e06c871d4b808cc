/** What workers hold in order to serve Ingresses, Gateways and pool addresses. */

import t, { type Test } from 'tap';
import {
  GATEWAY_CONTROLLER,
  INGRESS_CONTROLLER,
  PROXY_ANNOTATION,
} from '../../agents/common/routing/ingress-services.ts';
import { Translator } from '../../agents/common/routing/translator.ts';
import { createAuthority, issueServing } from '../../src/api/auth/pki.ts';
import type { Client } from '../../src/client/types.ts';
import { type FollowedKind, keyOf, prefixOf, SERVING_GRANT } from '../../src/workers/followed.ts';
import { type TestWorker, World } from './support.ts';

const SERVING = { trusted: true, serves: 'routes' } as const;
const GROUP = 'gateway.networking.k8s.io';
const POOLS = 'addresspools.skein.io';
const pair = await issueServing(await createAuthority({ commonName: 'test' }), {
  nodeName: 'shop.test',
  addresses: ['shop.test', 'till.test'],
});
const data = { 'tls.crt': btoa(pair.certificatePem), 'tls.key': btoa(pair.keyPem) };

const ingress = (secretName: string) => {
  const backend = { service: { name: 'web', port: { number: 80 } } };
  const rules = [
    { host: 'shop.test', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } },
  ];
  return {
    kind: 'Ingress',
    spec: { ingressClassName: 'skein', tls: [{ hosts: ['shop.test'], secretName }], rules },
  };
};
const namesOf = ({ copy }: TestWorker, kind: string) =>
  [...copy.view(prefixOf(kind as FollowedKind)).values()].map(({ key }) => key.split('/').at(-1));

async function setUp(t: Test) {
  const world = new World(t);
  await world.startReplica('a');
  await world.startReplica('b');
  const put = (
    kind: string,
    path: string,
    { metadata, ...fields }: Record<string, unknown> = {},
  ) => {
    const [name = '', namespace] = path.split('/').reverse();
    const object = { metadata: { name, namespace, ...(metadata as object) }, ...fields };
    const key = keyOf(kind as FollowedKind, name, namespace);
    world.state.mirror([
      { op: 'put', key, value: Buffer.from(JSON.stringify(object)), revisionOffset: -1 },
    ]);
  };
  put('Namespace', 'shop');
  put(POOLS, 'lan');
  put('IngressClass', 'skein', { spec: { controller: INGRESS_CONTROLLER } });
  put('Service', 'shop/web', { spec: { clusterIP: '10.96.0.9', ports: [{ port: 80 }] } });
  for (const name of ['first', 'second', 'unused']) put('Secret', `shop/${name}`, { data });
  put('Ingress', 'shop/web', ingress('first'));
  const start = async (...args: Parameters<World['startWorker']>) => {
    const worker = await world.startWorker(...args);
    await world.until(() => worker.uplink.home);
    return worker;
  };
  return { world, put, start };
}

t.test(
  'serving view: a worker translates as a replica does, with only the Secrets of routes',
  async (t) => {
    const { world, put, start } = await setUp(t);
    const worker = await start('w', SERVING);
    const listener = {
      name: 'https',
      port: 443,
      protocol: 'HTTPS',
      hostname: 'till.test',
      tls: { mode: 'Terminate', certificateRefs: [{ name: 'second' }] },
    };
    put(`gatewayclasses.${GROUP}`, 'skein', {
      kind: 'GatewayClass',
      spec: { controllerName: GATEWAY_CONTROLLER },
    });
    put(`gateways.${GROUP}`, 'shop/till', {
      kind: 'Gateway',
      spec: { gatewayClassName: 'skein', listeners: [listener] },
    });
    // This backend needs the consent in the annotation of the other Namespace.
    put('Namespace', 'stock', { metadata: { annotations: { 'skein.io/share-with': 'shop' } } });
    put('Service', 'stock/shelves', { spec: { clusterIP: '10.96.0.8', ports: [{ port: 80 }] } });
    put('Service', 'shop/web', {
      spec: { type: 'ExternalName', externalName: 'shelves.stock.svc.cluster.local' },
    });
    await world.until(() => namesOf(worker, `gateways.${GROUP}`).length > 0);
    const socketsOf = async (client: Client) =>
      (await world.finish(new Translator(client, world.clock, () => {}).translate())).sockets;
    const sockets = await socketsOf(worker.client);
    t.strictSame(sockets, await socketsOf(world.admin));
    for (const text of ['shop/first', 'shop/second', 'shelves'])
      t.match(JSON.stringify(sockets), text);
    t.strictSame(namesOf(worker, 'Secret'), ['first', 'second']);
  },
);

t.test('serving view: a route never lacks its Secret, through a change and a move', async (t) => {
  const { world, put, start } = await setUp(t);
  const worker = await start('w', SERVING);
  const seen = new Set<string>();
  const look = () => {
    const [route] = worker.client.informer('Ingress').list();
    seen.add(`${route?.spec?.tls?.[0]?.secretName} with ${namesOf(worker, 'Secret')}`);
  };
  look();
  worker.copy.watch('/', undefined, look);
  put('Ingress', 'shop/web', ingress('second'));
  await world.until(() => seen.size > 1);
  worker.uplink.moveTo('b');
  await world.until(() => worker.uplink.home === 'b');
  put('Secret', 'shop/second', { data, type: 'renewed' });
  await world.until(() => worker.client.informer('Secret').list()[0]?.type === 'renewed');
  t.strictSame([...seen], ['first with first', 'second with second']);
});

t.test(
  'serving view: only a trusted worker that offers to serve gets it, and may report a proxy',
  async (t) => {
    const { world, start } = await setUp(t);
    const outcomeOf = async (name: string, options: Parameters<World['startWorker']>[1]) => {
      const worker = await start(name, options);
      await world.pass(2500);
      const node = { metadata: { name, annotations: { [PROXY_ANNOTATION]: '{}' } }, spec: {} };
      const report = await world.finish(worker.client.create('Node', node)).then(
        () => 'reported',
        (error) => error.status.code,
      );
      return [...['Secret', 'Ingress', POOLS].flatMap((kind) => namesOf(worker, kind)), report];
    };
    t.strictSame(await outcomeOf('trusted', SERVING), ['first', 'web', 'lan', 'reported']);
    t.strictSame(await outcomeOf('no-ingress', { ...SERVING, serves: 'addresses' }), [
      'lan',
      'reported',
    ]);
    t.strictSame(await outcomeOf('untrusted', { ...SERVING, trusted: false }), [403]);
    t.strictSame(await outcomeOf('old', { trusted: true }), [403]);
  },
);

t.test('serving view: it arrives when the feature level rises', async (t) => {
  const { world, start } = await setUp(t);
  world.mayWorkersServe = false;
  const worker = await start('w', SERVING);
  await world.pass(2500);
  t.strictSame([worker.copy.get(SERVING_GRANT), namesOf(worker, 'Secret')], [undefined, []]);
  world.mayWorkersServe = true;
  await world.until(() => worker.copy.get(SERVING_GRANT));
  t.strictSame(namesOf(worker, 'Secret'), ['first']);
});

t.test('serving view: a failed translation takes no route away, at any home', async (t) => {
  const { world, put, start } = await setUp(t);
  const worker = await start('w', SERVING);
  const held = () => ['Secret', 'Ingress', POOLS].flatMap((kind) => namesOf(worker, kind));
  // The API would refuse it; it stands for any defect of the translation.
  put('Ingress', 'shop/web', { kind: 'Ingress', spec: { ingressClassName: 'skein', rules: 1 } });
  put(POOLS, 'wan');
  await world.pass(2500);
  t.strictSame(held(), ['first', 'web', 'lan', 'wan']);
  worker.uplink.moveTo('b');
  await world.until(() => worker.uplink.home === 'b');
  t.strictSame(held(), ['first', 'web', 'lan', 'wan']);
  t.ok(worker.copy.get(SERVING_GRANT));
  put('Ingress', 'shop/web', ingress('second'));
  await world.until(() => held().includes('second'));
  t.strictSame(held(), ['second', 'web', 'lan', 'wan']);
});
