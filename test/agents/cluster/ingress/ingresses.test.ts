/** The ingress controller with Ingresses: class, shared ingress Service, statuses and events. */

import t from 'tap';
import { SKEIN_DOWN_MESSAGE } from '../../../../agents/common/host-state.ts';
import { DEFAULT_CLASS_ANNOTATION } from '../../../../src/resources/networking/ingress-class.ts';
import { ingress, SHARED, startWorld, TUNNELS } from './world.ts';

const { a: A, b: B } = TUNNELS;
const PARAMETERS = { kind: 'ConfigMap', scope: 'Namespace', namespace: 'default', name: 'edge' };

t.test('ingress: the class is the default only if it is the first', async (t) => {
  const { lead, get, create, patch, remove } = await startWorld(t);
  const isDefault = () =>
    get('IngressClass', 'skein')?.metadata.annotations?.[DEFAULT_CLASS_ANNOTATION];
  await lead();
  t.equal(isDefault(), 'true');
  t.equal(get('Service', SHARED), undefined);
  const annotations = { [DEFAULT_CLASS_ANNOTATION]: 'false' };
  await patch('IngressClass', 'skein', { metadata: { annotations } });
  t.equal(isDefault(), 'false', 'an edit stays');
  await create('IngressClass', { metadata: { name: 'other' }, spec: { controller: 'a.test/b' } });
  await remove('IngressClass', 'skein');
  t.equal(get('IngressClass', 'skein')?.spec.controller, 'skein.io/ingress');
  t.equal(isDefault(), undefined);
});

t.test('ingress: endpoints follow ports, labels and hosts, not processes', async (t) => {
  const { lead, create, get, patch, report, endpoints, remove, cluster } = await startWorld(t);
  await lead();
  await create('Ingress', ingress('shop'));
  t.has(get('Service', SHARED)?.spec, {
    type: 'LoadBalancer',
    externalTrafficPolicy: 'Local',
    ipFamilyPolicy: 'PreferDualStack',
  });
  t.strictSame(get('Service', SHARED)?.spec.ports, [
    { name: 'tcp-80', protocol: 'TCP', port: 80, targetPort: 28_000 },
    { name: 'tcp-443', protocol: 'TCP', port: 443, targetPort: 28_001 },
  ]);
  await report('a', [28_000, 28_001]);
  await report('b', [28_000]);
  const both = [`tcp-443:28001 ${A}`, `tcp-80:28000 ${A},${B}`];
  t.strictSame(endpoints(SHARED), both);
  const silent = (message: string) =>
    patch('Node', 'a', { status: { conditions: [{ type: 'Ready', status: 'Unknown', message }] } });
  await silent('The host does not answer.');
  t.strictSame(endpoints(SHARED), ['tcp-443:28001', `tcp-80:28000 ${B}`]);
  await silent(SKEIN_DOWN_MESSAGE);
  t.strictSame(endpoints(SHARED), both);
  const data = { 'node-selector': 'edge=true' };
  await create('ConfigMap', { metadata: { namespace: 'default', name: 'edge' }, data });
  await patch('IngressClass', 'skein', { spec: { parameters: PARAMETERS } });
  await patch('Node', 'a', { metadata: { labels: { edge: 'true' } } });
  t.strictSame(endpoints(SHARED), [`tcp-443:28001 ${A}`, `tcp-80:28000 ${A}`]);
  await remove('Ingress', 'default/shop');
  t.strictSame([get('Service', SHARED), cluster.list('EndpointSlice')], [undefined, []]);
});

t.test("ingress: an administrator's additions stay, also after the last Ingress", async (t) => {
  const { lead, create, get, patch, remove, endpoints } = await startWorld(t);
  await lead();
  const data = { 'service-annotations': 'a.test/old=1' };
  await create('ConfigMap', { metadata: { namespace: 'default', name: 'edge' }, data });
  await patch('IngressClass', 'skein', { spec: { parameters: PARAMETERS } });
  await create('Ingress', ingress('shop'));
  t.equal(get('Service', SHARED)?.metadata.annotations?.['a.test/old'], '1');
  const loadBalancerSourceRanges = ['192.0.2.0/24'];
  await patch('Service', SHARED, {
    metadata: { annotations: { 'skein.io/address-pool': 'edge' } },
    spec: { loadBalancerSourceRanges, selector: { app: 'x' }, externalTrafficPolicy: 'Cluster' },
  });
  await patch('ConfigMap', 'default/edge', { data: { 'service-annotations': 'a.test/new=2' } });
  const { metadata, spec } = get('Service', SHARED) ?? {};
  t.has(metadata?.annotations, { 'skein.io/address-pool': 'edge', 'a.test/new': '2' });
  t.equal(metadata?.annotations?.['a.test/old'], undefined);
  t.has(spec, { loadBalancerSourceRanges, externalTrafficPolicy: 'Local' });
  t.equal(spec?.selector, undefined);
  await remove('Ingress', 'default/shop');
  t.has(get('Service', SHARED)?.spec, { loadBalancerSourceRanges });
  t.strictSame(endpoints(SHARED), []);
});

t.test('ingress: a new leader writes nothing, or removes what is no longer needed', async (t) => {
  const { lead, create, report, assign, get, remove, cluster, client } = await startWorld(t);
  await lead();
  await create('Ingress', ingress('shop'));
  await report('a', [28_000, 28_001]);
  await assign(SHARED, '192.0.2.7');
  t.strictSame(get('Ingress', 'default/shop')?.status?.loadBalancer?.ingress, [
    { ip: '192.0.2.7' },
  ]);
  const versions = () =>
    (['Service', 'EndpointSlice', 'Ingress', 'ConfigMap'] as const).flatMap((kind) =>
      client
        .informer(kind)
        .list()
        .map(({ metadata }) => metadata.resourceVersion),
    );
  const before = versions();
  await lead();
  t.strictSame(versions(), before);
  await cluster.lead();
  await remove('Ingress', 'default/shop');
  t.ok(get('Service', SHARED), 'former leaders are fenced off');
  await lead();
  t.equal(get('Service', SHARED), undefined);
});

t.test('ingress: NoProxy advises an installation only if HAProxy is missing', async (t) => {
  const { lead, create, report, events, cluster } = await startWorld(t);
  const nextEvent = async () => {
    const before = events('shop');
    cluster.clock.advance(10_000);
    await cluster.pass(50);
    return events('shop')
      .filter((text) => !before.includes(text))
      .join();
  };
  await lead();
  await create('Ingress', ingress('shop'));
  const starting = await nextEvent();
  t.match(starting, /^1 NoProxy: .*still starting/);
  t.notMatch(starting, /install/i);
  await report('a', [], 'not-installed');
  await report('b', [], 'a word of a later release');
  t.equal(await nextEvent(), '', 'the other node may yet serve');
  await report('b', [], 'start-failed');
  t.match(await nextEvent(), /^1 NoProxy: .*Install the package haproxy/);
  await report('a', [], 'start-failed');
  const failed = await nextEvent();
  t.match(failed, /^1 NoProxy: .*fails to start/);
  t.notMatch(failed, /install/i);
  await report('a', [29_000]);
  t.match(await nextEvent(), /^1 NoProxy: .*does not listen/);
});

t.test('ingress: events say why there is no address, once, and before they expire', async (t) => {
  const { lead, create, report, assign, events, cluster } = await startWorld(t);
  const wait = async (seconds: number) => {
    cluster.clock.advance(seconds * 1000);
    await cluster.pass(50);
  };
  await lead();
  await create('Ingress', ingress('shop'));
  t.strictSame(events('shop'), [], 'proxies get time to start');
  await wait(10);
  t.match(events('shop').join('\n'), /^1 NoProxy: .*$/);
  await report('a', [28_000, 28_001]);
  await wait(10);
  t.match(events('shop')[1], /^1 NoAddress: Port TCP\/80 of Service kube-system\/skein-ingress/);
  await assign(SHARED, '192.0.2.7');
  await create('Ingress', ingress('odd', { 'nginx.ingress.kubernetes.io/unheard-of': 'x' }));
  await create('Ingress', ingress('other'));
  t.match(events('odd').join(), /^1 \w+: .*unheard-of/);
  await wait(3000);
  t.match(events('odd').join(), /^2 /);
  t.strictSame(
    events('shop').map((text) => text[0]),
    ['1', '1', '1'],
    'solved ones end',
  );
});

t.test('ingress: a refused Service is told on the Ingress, and tried again', async (t) => {
  const { lead, create, patch, remove, events, get, cluster } = await startWorld(t);
  const hard = { 'services.loadbalancers': '0' };
  await create('ResourceQuota', {
    metadata: { namespace: 'kube-system', name: 'q' },
    spec: { hard },
  });
  await patch('ResourceQuota', 'kube-system/q', { status: { hard, used: hard } });
  await lead();
  await create('Ingress', ingress('shop'));
  t.match(events('shop').join(), /^1 SyncEntranceFailed: .*exceeded quota: q/);
  await remove('ResourceQuota', 'kube-system/q');
  await cluster.until('the ingress Service', () => get('Service', SHARED) !== undefined);
});

t.test(
  'ingress: the owner of a host is recorded, and an older Ingress cannot take it',
  async (t) => {
    const { lead, create, get, patch, remove, events, cluster } = await startWorld(t);
    const ledger = () => get('ConfigMap', 'kube-system/skein-ingress-owners')?.data;
    await create('Namespace', { metadata: { name: 'team' } });
    await lead();
    await create('Ingress', { ...ingress('old'), metadata: { namespace: 'team', name: 'old' } });
    await cluster.pass(2000);
    const shop = ingress('shop');
    await create('Ingress', shop);
    await patch('Ingress', 'team/old', { spec: shop.spec });
    t.strictSame(ledger(), { default: 'holds host shop.test' });
    t.ok(events('old').some((text) => /NotShared: host shop.test is not served/.test(text)));

    await remove('Ingress', 'default/shop');
    t.strictSame(ledger(), { default: 'left host shop.test', team: 'holds host shop.test' });
    cluster.clock.advance(10 * 60_000);
    await cluster.pass(100);
    await create('Ingress', shop);
    t.strictSame(
      ledger(),
      { team: 'holds host shop.test' },
      'the way back is open for ten minutes',
    );
  },
);

t.test('ingress: hosts stay shared only in a cluster that has served them', async (t) => {
  for (const isUpgrade of [true, false]) {
    const { lead, create, events } = await startWorld(t);
    await create('Namespace', { metadata: { name: 'team' } });
    await create('Ingress', ingress('shop'));
    await create('Ingress', { ...ingress('shop'), metadata: { namespace: 'team', name: 'guest' } });
    const metadata = { namespace: 'kube-system', name: 'skein-ingress-ports' };
    if (isUpgrade) await create('ConfigMap', { metadata });
    await lead();
    const reasons = events('guest').map((text) => text.split(/[ :]/)[1]);
    t.equal(reasons.includes('SharedWithoutConsent'), isUpgrade);
    t.equal(reasons.includes('NotShared'), !isUpgrade);
  }
});
