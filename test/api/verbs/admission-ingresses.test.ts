import t from 'tap';
import { failing, setUp } from './harness.ts';

const INGRESSES = 'networking.k8s.io/ingresses';
const NGINX = 'nginx.ingress.kubernetes.io/';
const IS_DEFAULT = { 'ingressclass.kubernetes.io/is-default-class': 'true' };
const [OURS, THEIRS] = ['skein.io/ingress', 'example.com/x'];
const defaultBackend = { service: { name: 'a', port: { number: 80 } } };

const ingress = (ingressClassName?: string, annotations = {}, name = 'a') => ({
  metadata: { name, annotations },
  spec: { defaultBackend, ...(ingressClassName && { ingressClassName }) },
});

async function start() {
  const api = await setUp();
  const addClass = (name: string, controller: string, annotations = {}) =>
    api.create('networking.k8s.io/ingressclasses', undefined, {
      metadata: { name, annotations },
      spec: { controller },
    });
  const warningsOf = async (body: object) => {
    const request = api.context({ dryRun: true });
    await api.verbs.create(request, api.target(INGRESSES, 'default'), body);
    return request.warnings.filter((text) => !text.includes('is deprecated'));
  };
  return { ...api, addClass, warningsOf };
}

t.test('ingress: the newest default class is set', async (t) => {
  const { create, addClass, clock } = await start();
  const classOf = async (name: string, annotations = {}) =>
    (await create(INGRESSES, 'default', ingress(undefined, annotations, name))).spec
      .ingressClassName;
  await addClass('main', OURS, IS_DEFAULT);
  t.equal(await classOf('a'), 'main');
  await clock.advance(1000);
  await addClass('newer', THEIRS, IS_DEFAULT);
  await addClass('same-second', THEIRS, IS_DEFAULT);
  t.equal(await classOf('b'), 'newer');
  t.equal(await classOf('c', { 'kubernetes.io/ingress.class': 'main' }), undefined);
});

t.test('ingress: only one that no controller will serve gets a warning', async (t) => {
  const { addClass, warningsOf } = await start();
  const byAnnotation = ingress(undefined, { 'kubernetes.io/ingress.class': 'nginx' });
  t.match(await warningsOf(ingress()), [/^there is no IngressClass: install/]);
  await addClass('skein', OURS);
  t.same(await warningsOf(ingress('skein')), []);
  t.match(await warningsOf(ingress()), [/no class is the default/]);
  t.match(await warningsOf(byAnnotation), [
    /no IngressClass "nginx".* with the controller skein.io\/ingress/,
  ]);
  await addClass('main', THEIRS);
  for (const body of [ingress('main'), ingress(), byAnnotation]) t.same(await warningsOf(body), []);
  t.match(await warningsOf(ingress('mian')), [/there is no IngressClass "mian"/]);
});

t.test(
  'ingress: faulty annotations are named at create and update, for our classes only',
  async (t) => {
    const { addClass, warningsOf, create, verbs, context, target } = await start();
    await addClass('nginx', OURS);
    await addClass('other', THEIRS);
    const annotations = {
      [`${NGINX}ssl-redirect`]: 'false',
      [`${NGINX}upstream-hash-by`]: '$uri',
      [`${NGINX}whitelist-source-range`]: '10.0.0.0/33',
    };
    const expected = [
      /whitelist-source-range: must be .*CIDR.*503/,
      /upstream-hash-by: not supported; it is ignored/,
    ];
    const warnings = await warningsOf(ingress('nginx', annotations));
    t.match(warnings, expected);
    t.equal(warnings.length, 2);
    t.same(await warningsOf(ingress('other', annotations)), []);

    const stored = await create(INGRESSES, 'default', ingress('nginx'));
    const request = context();
    const changed = { ...stored, metadata: { ...stored.metadata, annotations } };
    await verbs.update(request, target(INGRESSES, 'default', 'a'), changed);
    t.match(request.warnings, expected);
  },
);

t.test('ingress: a change to a class that nobody serves gets a warning', async (t) => {
  const { addClass, create, verbs, context, target } = await start();
  await addClass('skein', OURS);
  const stored = await create(INGRESSES, 'default', ingress('skein'));
  const request = context();
  const changed = { ...stored, spec: ingress('traefik').spec };
  await verbs.update(request, target(INGRESSES, 'default', 'a'), changed);
  t.match(request.warnings, [/there is no IngressClass "traefik"/]);
});

t.test("ingress: other controllers' annotations are named, for our classes only", async (t) => {
  const { addClass, warningsOf } = await start();
  await addClass('skein', OURS, IS_DEFAULT);
  await addClass('haproxy', THEIRS);
  const annotations = { 'haproxy.org/allow-list': '10.0.0.0/8', 'example.com/auth': 'x' };
  t.same(await warningsOf(ingress(undefined, annotations)), [
    `annotation haproxy.org/allow-list: meant for HAProxy Technologies (use ${NGINX}allowlist-source-range); requests get 503 until it is removed`,
  ]);
  t.same(await warningsOf(ingress('haproxy', annotations)), []);
});

t.test('ingress: a snippet is refused for our classes, unless it is already stored', async (t) => {
  const { addClass, create, update } = await start();
  const snippet = (text: string) => ({ [`${NGINX}configuration-snippet`]: text });
  const refusal = {
    code: 422,
    message: /configuration-snippet\]: Forbidden: snippets are not supported/,
  };
  await addClass('other', THEIRS);
  await create(INGRESSES, 'default', ingress('other', snippet('deny all;'), 'theirs'));
  const early = await create(INGRESSES, 'default', ingress('nginx', snippet('deny all;'), 'early'));
  await addClass('nginx', OURS, IS_DEFAULT);
  t.match(await failing(create(INGRESSES, 'default', ingress(undefined, snippet('x')))), refusal);

  const labelled = await update(INGRESSES, {
    ...early,
    metadata: { ...early.metadata, labels: { a: 'b' } },
  });
  t.same(labelled.metadata.labels, { a: 'b' });
  const metadata = { ...labelled.metadata, annotations: snippet('allow all;') };
  t.match(await failing(update(INGRESSES, { ...labelled, metadata })), refusal);
});
