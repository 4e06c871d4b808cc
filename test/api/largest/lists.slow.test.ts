/** Everything that looks at many objects leaves the event loop to others in between. */

import t from 'tap';
import { put } from '../../support/store-values.ts';
import { type Ask, startServer } from '../http/harness.ts';
import { many } from './objects.ts';
import { askWithoutStall } from './stalls.ts';

const PODS = '/api/v1/namespaces/default/pods';
const OBJECTS = Number(process.env['SKEIN_TEST_OBJECTS'] ?? 20_000);
const AT_ONCE = 500;
const HANG_MS = 300_000;
/** Twice the longest step, however many objects there are. Selectors and deletions cost more. */
const OPERATIONS_MAX = { plain: 200_000, costly: 400_000 };

t.setTimeout(HANG_MS);

t.test('largest inputs: lists and selections of many objects', async (t) => {
  const server = await startServer(t, { requestTimeoutMs: HANG_MS });
  await server.createNamespace();
  for (let first = 0; first < OBJECTS; first += AT_ONCE) {
    const operations = many(AT_ONCE, (n) => podOf(first + n));
    await server.store.transact({ checks: [], operations });
  }
  const accept = (type: string) => ({ accept: `application/${type}` });
  const shaped = (shape: string, format = 'json') =>
    accept(`${format};as=${shape};v=v1;g=meta.k8s.io`);
  const labels = (text: string) => `?labelSelector=${encodeURIComponent(text)}`;
  const values = many(800, (n) => `v${n * 3}`).join();
  const asks: Readonly<Record<string, Ask & { readonly path?: string }>> = {
    'as JSON': {},
    'as YAML': { path: '?limit=5000', headers: accept('yaml') },
    'as protobuf': { headers: accept('vnd.kubernetes.protobuf') },
    'as a table': { headers: shaped('Table') },
    'as metadata': { headers: shaped('PartialObjectMetadataList') },
    'as metadata in protobuf': {
      headers: shaped('PartialObjectMetadataList', 'vnd.kubernetes.protobuf'),
    },
    'with one of 800 labels': { path: labels(`n in (${values})`) },
    'with none of 800 labels': { path: labels(`n notin (${values})`) },
    'by 500 requirements': { path: labels(many(500, (n) => `n!=w${n}`).join()) },
    'by a field': { path: '?fieldSelector=spec.nodeName%3Dnone' },
    'a page that finds nothing': { path: `?limit=10&${labels('none').slice(1)}` },
    'deleted in a dry run': { path: '?dryRun=All', method: 'DELETE' },
    deleted: { path: '?gracePeriodSeconds=0', method: 'DELETE' },
  };
  for (const [how, { path = '', ...ask }] of Object.entries(asks)) {
    const isCostly = path.startsWith('?labelSelector') || ask.method === 'DELETE';
    const what = `${OBJECTS} pods ${how}`;
    const { code, text } = await askWithoutStall(t, server, {
      what,
      operationsMax: OPERATIONS_MAX[isCostly ? 'costly' : 'plain'],
      path: `${PODS}${path}`,
      ...ask,
    });
    t.equal(code, 200, text);
  }
  t.equal(server.store.count('/core/pods/'), 0, 'and all are gone');
});

function podOf(n: number) {
  const name = `p${String(n).padStart(6, '0')}`;
  const metadata = { name, namespace: 'default', uid: `u${n}`, labels: { n: `v${n}` } };
  const spec = { nodeName: `node${n % 50}`, containers: [{ name: 'web', image: 'nginx:1.27' }] };
  return put(`/core/pods/default/${name}`, { kind: 'Pod', apiVersion: 'v1', metadata, spec });
}
