/** Custom resources whose versions only their webhook can convert. */

import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { buffer, json } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { createAuthority, issueServing } from '../../../src/api/auth/pki.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { startServer } from './harness.ts';

const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const ADMISSION = '/apis/admissionregistration.k8s.io/v1';
const V1 = '/apis/example.com/v1/namespaces/default/hosts';
const V2 = '/apis/example.com/v2/namespaces/default/hosts';
const MERGE = { 'Content-Type': 'application/merge-patch+json' };

type Named = { readonly metadata: { readonly name: string } };
type Host = { apiVersion: string; hostPort?: string; host?: string; port?: string };

/** v1 has `hostPort: "a:1"`, v2 has `host` and `port`. */
function convert(object: Host, apiVersion: string): Host {
  const { hostPort, host, port, ...rest } = object;
  if (apiVersion.endsWith('/v1')) return { ...rest, apiVersion, hostPort: `${host}:${port}` };
  const [name = '', number = ''] = (hostPort ?? '').split(':');
  return { ...rest, apiVersion, host: name, port: number };
}

async function startWebhook(t: Test) {
  const authority = await createAuthority();
  const serving = await issueServing(authority, { nodeName: 'webhook', addresses: [] });
  const calls: { objects: number; wanted: string }[] = [];
  /** `onHanging` is called with each response that the webhook withholds while it is set. */
  const state: { broken: boolean; onHanging?: (response: ServerResponse) => void } = {
    broken: false,
  };
  const server = createServer(
    { cert: serving.certificatePem, key: serving.keyPem },
    async (request, response) => {
      const chunks: Buffer[] = [];
      for await (const chunk of request) chunks.push(chunk as Buffer);
      const review = JSON.parse(Buffer.concat(chunks).toString());
      const { uid, desiredAPIVersion: wanted, objects } = review.request;
      calls.push({ objects: objects.length, wanted });
      if (state.onHanging) return state.onHanging(response);
      // As controller-runtime, which most operators are built on.
      const isSame = objects.some((one: Host) => one.apiVersion === wanted);
      const message = state.broken ? 'out of order' : isSame && 'conversion is not allowed';
      const result = message ? { status: 'Failed', message } : { status: 'Success' };
      const convertedObjects = objects.map((one: Host) => convert(one, wanted));
      response.end(JSON.stringify({ ...review, response: { uid, result, convertedObjects } }));
    },
  );
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  const { port } = server.address() as AddressInfo;
  const caBundle = Buffer.from(authority.certificatePem).toString('base64');
  return { calls, state, clientConfig: { url: `https://127.0.0.1:${port}/convert`, caBundle } };
}

function definition(clientConfig: object, storage: 'v1' | 'v2') {
  const text = { type: 'string' };
  const version = (name: string, properties: object) => {
    const schema = { openAPIV3Schema: { type: 'object', properties } };
    return { name, served: true, storage: name === storage, schema };
  };
  return {
    metadata: { name: 'hosts.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { kind: 'Host', plural: 'hosts' },
      conversion: {
        strategy: 'Webhook',
        webhook: { clientConfig, conversionReviewVersions: ['v1'] },
      },
      versions: [version('v1', { hostPort: text }), version('v2', { host: text, port: text })],
    },
  };
}

t.test('conversion webhook: objects are written and read in either version', async (t) => {
  const server = await startServer(t);
  const webhook = await startWebhook(t);
  await server.createNamespace();
  await server.create(CRDS, definition(webhook.clientConfig, 'v1'));
  await server.create(V1, { metadata: { name: 'a' }, hostPort: 'one:1' });
  t.equal(webhook.calls.length, 0, 'nothing to convert yet');
  t.match((await server.ask(`${V2}/a`)).body, {
    apiVersion: 'example.com/v2',
    host: 'one',
    port: '1',
  });
  const made = await server.create(V2, { metadata: { name: 'b' }, host: 'two', port: '2' });
  t.match(made.body, { apiVersion: 'example.com/v2', host: 'two', port: '2' });
  t.match((await server.ask(`${V1}/b`)).body, { hostPort: 'two:2' });
  const patch = { method: 'PATCH', headers: MERGE, body: { port: '3' } };
  t.match((await server.ask(`${V2}/b`, patch)).body, { host: 'two', port: '3' });
  t.match((await server.ask(`${V1}/b`)).body, { hostPort: 'two:3' });
});

t.test('conversion webhook: a list of mixed versions is one call', async (t) => {
  const server = await startServer(t);
  const webhook = await startWebhook(t);
  await server.createNamespace();
  await server.create(CRDS, definition(webhook.clientConfig, 'v1'));
  for (const name of ['a', 'b']) {
    await server.create(V1, { metadata: { name }, hostPort: `${name}:1` });
  }
  const { versions } = definition(webhook.clientConfig, 'v2').spec;
  const change = { method: 'PATCH', headers: MERGE, body: { spec: { versions } } };
  t.equal((await server.ask(`${CRDS}/hosts.example.com`, change)).code, 200);
  await server.create(V2, { metadata: { name: 'c' }, host: 'c', port: '1' });
  webhook.calls.length = 0;
  const { items } = (await server.ask(V2)).body;
  t.match(items, [{ host: 'a' }, { host: 'b' }, { host: 'c' }]);
  t.same(webhook.calls, [{ objects: 2, wanted: 'example.com/v2' }]);
  const watch = await server.open(`${V1}?watch=true&timeoutSeconds=1`);
  const chunks: Buffer[] = [];
  for await (const chunk of watch) chunks.push(chunk as Buffer);
  t.match(Buffer.concat(chunks).toString(), '"hostPort":"c:1"', 'watches are converted as well');
});

t.test('conversion webhook: a delete through any version keeps the fields', async (t) => {
  const server = await startServer(t);
  const webhook = await startWebhook(t);
  await server.createNamespace();
  await server.create(CRDS, definition(webhook.clientConfig, 'v1'));
  const finalizers = ['example.com/hold'];
  for (const name of ['a', 'b', 'c', 'd']) {
    await server.create(V1, { metadata: { name, finalizers }, hostPort: `${name}:1` });
  }
  await server.create(V1, { metadata: { name: 'free' }, hostPort: 'free:1' });
  const remove = async (path: string) => (await server.ask(path, { method: 'DELETE' })).code;
  t.equal(await remove(`${V2}/free`), 200);
  t.equal((await server.ask(`${V1}/free`)).code, 404);
  t.strictSame([await remove(`${V1}/a`), await remove(`${V2}/b`)], [200, 200]);
  const { versions } = definition(webhook.clientConfig, 'v2').spec;
  const change = { method: 'PATCH', headers: MERGE, body: { spec: { versions } } };
  await server.ask(`${CRDS}/hosts.example.com`, change);
  t.strictSame([await remove(`${V1}/c`), await remove(`${V2}/d`)], [200, 200]);
  t.match(
    (await server.ask(V2)).body.items,
    ['a', 'b', 'c', 'd'].map((host) => ({ host, metadata: { deletionTimestamp: String } })),
    'also of objects that were stored before the storage version changed',
  );
});

t.test('conversion webhook: selectors apply to the requested version', async (t) => {
  const server = await startServer(t);
  const webhook = await startWebhook(t);
  await server.createNamespace();
  const made = definition(webhook.clientConfig, 'v1');
  const [v1, v2] = made.spec.versions;
  const selectable = (name: string) => ({ selectableFields: [{ jsonPath: `.${name}` }] });
  const versions = [
    { ...v1, ...selectable('hostPort') },
    { ...v2, ...selectable('host') },
  ];
  await server.create(CRDS, { ...made, spec: { ...made.spec, versions } });
  for (const name of ['a', 'b']) {
    await server.create(V1, { metadata: { name }, hostPort: `${name}:1` });
  }
  const names = async (path: string) =>
    (await server.ask(path)).body.items.map((item: Named) => item.metadata.name);
  t.same(await names(`${V2}?fieldSelector=host%3Db`), ['b']);
  t.same(await names(`${V2}?fieldSelector=host%3Db&limit=1`), ['b']);
  t.same(await names(`${V2}?fieldSelector=host%3Db,metadata.name%3Da`), []);
  t.same(await names(`${V1}?fieldSelector=hostPort%3Da:1`), ['a']);
  const watch = await server.open(`${V2}?watch=true&timeoutSeconds=2&fieldSelector=host%3Db`);
  const moves = [
    ['a', 'b'],
    ['b', 'c'],
    ['a', 'b'],
    ['a', 'd'],
  ] as const;
  for (const [name, host] of moves) {
    const patch = {
      method: 'PATCH',
      headers: MERGE,
      body: { host, metadata: { labels: { host } } },
    };
    t.equal((await server.ask(`${V2}/${name}`, patch)).code, 200);
  }
  const chunks: Buffer[] = [];
  for await (const chunk of watch) chunks.push(chunk as Buffer);
  const events = Buffer.concat(chunks).toString().trim().split('\n');
  t.same(
    events.map((text) => {
      const { type, object } = JSON.parse(text);
      return `${type} ${object.metadata.name} ${object.host}`;
    }),
    ['ADDED b b', 'ADDED a b', 'DELETED b b', 'DELETED a b'],
  );
});

t.test('conversion webhook: its failures are reported', async (t) => {
  const server = await startServer(t);
  const webhook = await startWebhook(t);
  await server.createNamespace();
  await server.create(CRDS, definition(webhook.clientConfig, 'v1'));
  await server.create(V1, { metadata: { name: 'a' }, hostPort: 'one:1' });
  webhook.state.broken = true;
  const { code, body } = await server.ask(`${V2}/a`);
  t.equal(code, 500);
  t.match(body.message, /conversion webhook for example.com\/v1, Kind=Host failed: out of order/);
  t.equal((await server.ask(`${V1}/a`)).code, 200, 'what needs no conversion is not touched');
  webhook.state.broken = false;
  const service = { namespace: 'default', name: 'nowhere' };
  const elsewhere = definition({ service, url: null }, 'v1').spec.conversion;
  const change = { method: 'PATCH', headers: MERGE, body: { spec: { conversion: elsewhere } } };
  await server.ask(`${CRDS}/hosts.example.com`, change);
  t.match((await server.ask(`${V2}/a`)).body.message, /service "nowhere" not found/);
});

t.test('conversion webhook: admission gets the version that its rule names', async (t) => {
  const server = await startServer(t);
  const webhook = await startWebhook(t);
  await server.createNamespace();
  await server.create(CRDS, definition(webhook.clientConfig, 'v1'));
  const rule = { apiGroups: ['example.com'], apiVersions: ['v2'], resources: ['hosts'] };
  const expression = "[JSONPatch{op: 'replace', path: '/port', value: object.port + '0'}]";
  const metadata = { name: 'p' };
  await server.create(`${ADMISSION}/mutatingadmissionpolicies`, {
    metadata,
    spec: {
      matchConstraints: { resourceRules: [{ ...rule, operations: ['CREATE'] }] },
      reinvocationPolicy: 'Never',
      mutations: [{ patchType: 'JSONPatch', jsonPatch: { expression } }],
    },
  });
  const binding = { metadata, spec: { policyName: 'p' } };
  await server.create(`${ADMISSION}/mutatingadmissionpolicybindings`, binding);
  const made = await server.create(V1, { metadata: { name: 'a' }, hostPort: 'one:8' });
  t.match(made.body, { apiVersion: 'example.com/v1', hostPort: 'one:80', port: undefined });
  webhook.state.broken = true;
  const body = { metadata: { name: 'b' }, hostPort: 'one:8' };
  t.match((await server.ask(V1, { method: 'POST', body })).body.message, /out of order/);
});

/** Opens a watch whose events need the webhook, on a server that records its logged errors. */
async function startWatch(t: Test) {
  const logged: object[] = [];
  const logger = { ...silentLogger, error: (facts: object) => logged.push(facts) };
  const server = await startServer(t, { logger });
  const webhook = await startWebhook(t);
  await server.createNamespace();
  await server.create(CRDS, definition(webhook.clientConfig, 'v1'));
  const watch = await server.open(`${V2}?watch=true`);
  const causeEvent = () => server.create(V1, { metadata: { name: 'a' }, hostPort: 'one:1' });
  const hangInConversion = async (): Promise<ServerResponse> => {
    const { promise, resolve } = Promise.withResolvers<ServerResponse>();
    webhook.state.onHanging = resolve;
    await causeEvent();
    return promise;
  };
  return { server, webhook, watch, logged, causeEvent, hangInConversion };
}

t.test('conversion webhook: a client that leaves during a conversion is no failure', async (t) => {
  const { server, watch, logged, hangInConversion } = await startWatch(t);
  const withheld = await hangInConversion();
  watch.on('error', () => {}).destroy();
  await once(withheld, 'close');
  await server.close();
  t.same(logged, []);
});

t.test('conversion webhook: a server that closes during a conversion is no failure', async (t) => {
  const { server, watch, logged, hangInConversion } = await startWatch(t);
  await hangInConversion();
  const [events] = await Promise.all([buffer(watch), server.close()]);
  t.equal(events.toString(), '', 'the watch ends without an error event');
  t.same(logged, []);
});

t.test('conversion webhook: its failure ends a watch with the reason, and is logged', async (t) => {
  const { webhook, watch, logged, causeEvent } = await startWatch(t);
  webhook.state.broken = true;
  await causeEvent();
  const message = /conversion webhook for example.com\/v1, Kind=Host failed: out of order/;
  t.match(await json(watch), { type: 'ERROR', object: { kind: 'Status', code: 500, message } });
  t.match(logged, [{ error: { message } }]);
  t.equal(logged.length, 1);
});
