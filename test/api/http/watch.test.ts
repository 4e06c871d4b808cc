/** Watches over HTTPS: frames, shapes, bookmarks, and clients that do not read. */

import t from 'tap';
import { REPLICATED_VOLUME_KIND } from '../../../src/resources/storage/replicated/definition.ts';
import { COPIES_ANNOTATION } from '../../../src/resources/storage/replicated/summary.ts';
import { volume } from '../../agents/cluster/persistent-volumes/objects.ts';
import { replicatedVolume } from '../../agents/cluster/volume-definitions/volumes.ts';
import type { Loose } from '../verbs/harness.ts';
import { startServer } from './harness.ts';
import { watch } from './watch-client.ts';

const CM = '/api/v1/namespaces/default/configmaps';

t.test('watch: initial objects, then changes', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  await server.create(CM, { metadata: { name: 'a' } });
  const watcher = await watch(t, server, `${CM}?watch=1`);
  t.equal(watcher.response.headers['content-length'], undefined);
  t.match(await watcher.next(), { type: 'ADDED', object: { metadata: { name: 'a' } } });
  await server.create(CM, { metadata: { name: 'b' } });
  t.match(await watcher.next(), { type: 'ADDED', object: { metadata: { name: 'b' } } });
  await server.ask(`${CM}/b`, {
    method: 'PATCH',
    body: { data: { k: 'v' } },
    headers: { 'Content-Type': 'application/merge-patch+json' },
  });
  t.match(await watcher.next(), { type: 'MODIFIED', object: { data: { k: 'v' } } });
  await server.ask(`${CM}/b`, { method: 'DELETE' });
  t.match(await watcher.next(), { type: 'DELETED', object: { metadata: { name: 'b' } } });
});

t.test('watch: the deprecated path form and a single name', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  await server.create(CM, { metadata: { name: 'a' } });
  await server.create(CM, { metadata: { name: 'b' } });
  const watcher = await watch(t, server, '/api/v1/watch/namespaces/default/configmaps/b');
  t.match(await watcher.next(), { type: 'ADDED', object: { metadata: { name: 'b' } } });
});

t.test('watch: selectors turn modifications into ADDED and DELETED', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const watcher = await watch(t, server, `${CM}?watch=true&labelSelector=x%3Dy`);
  const label = (value: string | null) =>
    server.ask(`${CM}/a`, {
      method: 'PATCH',
      body: { metadata: { labels: { x: value } } },
      headers: { 'Content-Type': 'application/merge-patch+json' },
    });
  await server.create(CM, { metadata: { name: 'a' } });
  await label('y');
  t.match(await watcher.next(), { type: 'ADDED' });
  await label(null);
  t.match(await watcher.next(), { type: 'DELETED' });
});

t.test('watch: tables have their columns once, bookmarks keep their annotation', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  await server.create(CM, { metadata: { name: 'a' } });
  await server.create(CM, { metadata: { name: 'b' } });
  const query =
    'watch=1&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan';
  const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io';
  const watcher = await watch(t, server, `${CM}?${query}`, accept);
  const first = await watcher.next();
  t.match(first, { type: 'ADDED', object: { kind: 'Table', rows: [{ cells: ['a'] }] } });
  t.ok(first.object.columnDefinitions.length > 0);
  const second = await watcher.next();
  const got = (await server.ask(`${CM}/b`, { headers: { accept } })).body;
  // The last cell is the age, which may have changed in between.
  for (const { rows } of [got, second.object]) rows[0].cells.pop();
  t.strictSame(second.object, { ...got, columnDefinitions: null });
  const mark = await watcher.next();
  t.match(mark, { type: 'BOOKMARK', object: { kind: 'Table' } });
  t.equal(mark.object.rows[0].object.metadata.annotations['k8s.io/initial-events-end'], 'true');
  t.equal(mark.object.columnDefinitions, null);
});

t.test('watch: tables of volumes end with Copies once a ReplicatedVolume exists', async (t) => {
  const server = await startServer(t);
  const path = '/api/v1/persistentvolumes';
  const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io';
  const lastColumn = ({ columnDefinitions, rows }: Loose) => {
    const { name, priority } = columnDefinitions.at(-1);
    return [name, priority, ...rows.map(({ cells }: Loose) => cells.at(-1))];
  };
  const get = async (rest: string) =>
    lastColumn((await server.ask(path + rest, { headers: { accept } })).body);
  await server.create(path, volume('a'));
  t.same(await get(''), ['VolumeMode', 1, 'Filesystem']);

  await server.create(
    '/apis/apiextensions.k8s.io/v1/customresourcedefinitions',
    REPLICATED_VOLUME_KIND.definition(),
  );
  await server.create('/apis/skein.io/v1/replicatedvolumes', replicatedVolume(1));
  const copies = 'n1:Primary,n2:CatchingUp(40%)';
  await server.create(path, volume('b', { annotations: { [COPIES_ANNOTATION]: copies } }));
  t.same(await get(''), ['Copies', 0, '<none>', copies]);
  t.same(await get('/b'), ['Copies', 0, copies]);
  t.same(await get('?limit=1'), ['Copies', 0, '<none>']);
  const watcher = await watch(t, server, `${path}?watch=1`, accept);
  t.same(lastColumn((await watcher.next()).object), ['Copies', 0, '<none>']);
});

t.test('watch: tables that wake together get their own columns and objects', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io';
  const open = (include: string) =>
    watch(t, server, `${CM}?watch=1&includeObject=${include}`, accept);
  const early = [await open('Object'), await open('Object'), await open('Metadata')];
  await server.create(CM, { metadata: { name: 'a' } });
  for (const watcher of early) await watcher.next();
  const { resourceVersion } = (await server.ask(CM)).body.metadata;
  const late = await open(`Object&resourceVersion=${resourceVersion}`);
  await server.create(CM, { metadata: { name: 'b' } });
  const seen: string[] = [];
  for (const watcher of [...early, late]) {
    const { rows, columnDefinitions } = (await watcher.next()).object;
    seen.push(`${rows[0].cells[0]} ${rows[0].object.kind} ${columnDefinitions?.length ?? 0}`);
  }
  t.same(seen, ['b ConfigMap 0', 'b ConfigMap 0', 'b PartialObjectMetadata 0', 'b ConfigMap 3']);
});

t.test('watch: ends at its timeout, and starts only at available revisions', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const watcher = await watch(t, server, `${CM}?watch=1&timeoutSeconds=1`);
  t.equal(await watcher.next(), undefined, 'the stream ends in order');
  const future = await server.ask(`${CM}?watch=1&resourceVersion=nonsense`);
  t.match(future, { code: 400 });
});

t.test('watch: is closed when the client disconnects', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const watcher = await watch(t, server, `${CM}?watch=1`);
  const gauge = async () => {
    const { text } = await server.ask('/metrics');
    return Number(/^apiserver_longrunning_requests{.*"WATCH".*} (\d+)$/m.exec(text)?.[1]);
  };
  await server.ask('/api');
  t.equal(await gauge(), 1);
  watcher.response.destroy();
  await server.until(async () => (await gauge()) === 0);
});

t.test('watch: many watches of one change share the same bytes', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const watchers = await Promise.all([1, 2, 3].map(() => watch(t, server, `${CM}?watch=1`)));
  await server.create(CM, { metadata: { name: 'a' } });
  const frames = await Promise.all(watchers.map((watcher) => watcher.next()));
  for (const frame of frames) t.same(frame, frames[0]);
});

t.test('watch: stopping the server ends every watch', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const watcher = await watch(t, server, `${CM}?watch=1`);
  await server.close();
  t.equal(await watcher.next(), undefined);
});
