/** Bodies that are deep, large or expand: they are refused, and hold up no other request. */

import t from 'tap';
import { startServer } from './harness.ts';

const CM = '/api/v1/namespaces/default/configmaps';

t.test('hostile bodies: each gets the right error, and none blocks the server', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  await server.create(CM, { metadata: { name: 'a' }, data: { k: 'value' } });
  const send = (method: string, path: string, body: unknown, type = 'application/json') =>
    server.ask(path, { method, body, headers: { 'Content-Type': type } });
  const deep = `${'{"a":'.repeat(100_000)}1${'}'.repeat(100_000)}`;
  const refused = { code: 400, body: { reason: 'BadRequest', message: /exceeded max depth/ } };
  for (const type of ['merge-patch', 'strategic-merge-patch']) {
    t.match(await send('PATCH', `${CM}/a`, `{"x":${deep}}`, `application/${type}+json`), refused);
  }
  t.match(await send('POST', CM, `{"metadata":{"name":"b"},"x":${deep}}`), refused);
  const own = `a: &a [*a, *a]\n${'# comment\n'.repeat(200)}`;
  t.match(await send('POST', CM, own, 'application/yaml'), refused, 'a list within itself');

  const copies = Array.from({ length: 60 }, (_, at) => ({
    op: 'copy',
    from: '/data',
    path: `/data/c${at}`,
  }));
  t.match(
    await send('PATCH', `${CM}/a`, copies, 'application/json-patch+json'),
    { code: 422, body: { details: { causes: [{ message: /accumulated size increase/ }] } } },
    'copies of copies',
  );
  const ladder = Array.from({ length: 1200 }, (_, at) => ({
    op: 'add',
    path: `/x${'/a'.repeat(at)}`,
    value: {},
  }));
  t.match(
    await send('PATCH', `${CM}/a`, ladder, 'application/json-patch+json'),
    { code: 422, body: { details: { causes: [{ message: /exceeded max depth/ }] } } },
    'a ladder of additions',
  );

  const faults = Array.from({ length: 99_000 }, () => ({}));
  const pod = { metadata: { name: 'p' }, spec: { containers: [{ env: faults }] } };
  t.match(await send('POST', '/api/v1/namespaces/default/pods', pod), {
    code: 422,
    body: { reason: 'Invalid' },
  });
  t.match(await send('DELETE', `${CM}/a`, { kind: 'Pod', apiVersion: 'v1' }), {
    code: 400,
    body: { message: /no kind "Pod" is registered/ },
  });
  t.match((await server.ask(`${CM}/a`)).body.data, { k: 'value' }, 'nothing was changed');
  t.equal((await server.ask('/version', { method: 'POST' })).code, 405);
});

t.test('hostile bodies: parsing large YAML does not block other requests', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const keys = Array.from({ length: 40_000 }, (_, at) => `  key${at}: "value"`).join('\n');
  let done = false;
  const posting = server
    .ask(CM, {
      method: 'POST',
      body: Buffer.from(`metadata: {name: large}\ndata:\n${keys}\n  key1: again\n`),
      headers: { 'Content-Type': 'application/yaml' },
    })
    .finally(() => {
      done = true;
    });
  let answered = 0;
  while (!done) {
    await server.ask('/version');
    answered++;
  }
  t.match(await posting, {
    code: 201,
    headers: { warning: /line 40003: key .* already set in map/ },
  });
  t.ok(answered > 20, `${answered} requests were answered meanwhile`);
});
