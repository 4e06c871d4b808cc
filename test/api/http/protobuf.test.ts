/** Answers in protobuf over HTTPS, as Go's operators ask for them, held against the same in JSON. */

import t from 'tap';
import { decodeProtobuf } from '../../../src/api/protobuf/decode.ts';
import { encodeProtobuf } from '../../../src/api/protobuf/envelope.ts';
import { WireReader } from '../../../src/lib/protobuf.ts';
import { type Ask, type Harness, startServer } from './harness.ts';

const PROTOBUF = 'application/vnd.kubernetes.protobuf';
const PODS = '/api/v1/namespaces/default/pods';
const MAPS = '/api/v1/namespaces/default/configmaps';

type Answer = {
  readonly code: number;
  readonly type: string;
  readonly bytes: Buffer;
  // biome-ignore lint/suspicious/noExplicitAny: tests look into arbitrary answers
  readonly body: any;
};

/** Sends a request as an operator does, and decodes the response by its Content-Type. */
async function ask(
  server: Harness,
  path: string,
  accept = `${PROTOBUF},application/json`,
  more: Ask = {},
): Promise<Answer> {
  const response = await server.open(path, {
    ...more,
    headers: { Accept: accept, ...more.headers },
  });
  const chunks: Buffer[] = [];
  for await (const chunk of response) chunks.push(chunk as Buffer);
  const bytes = Buffer.concat(chunks);
  const type = String(response.headers['content-type']);
  const body = type.startsWith(PROTOBUF) ? decodeProtobuf(bytes) : JSON.parse(bytes.toString());
  return { code: response.statusCode ?? 0, type, bytes, body };
}

const pod = (name: string) => ({
  metadata: { name, labels: { app: 'x' }, annotations: { 'a/b': 'ü' } },
  spec: { containers: [{ name: 'c', image: 'i', resources: { limits: { cpu: '0.1' } } }] },
});

/** Items have no apiVersion and kind; the list has them. */
const bare = ({ kind: _kind, apiVersion: _version, ...rest }: Record<string, unknown>) => rest;

t.test('protobuf answers: objects and lists equal those in JSON', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const created = await ask(server, PODS, undefined, {
    method: 'POST',
    body: encodeProtobuf({ kind: 'Pod', apiVersion: 'v1', ...pod('a') }),
    headers: { 'Content-Type': PROTOBUF },
  });
  t.equal(created.code, 201);
  t.equal(created.type, PROTOBUF);
  await server.create(PODS, pod('b'));
  const inJson = (await server.ask(`${PODS}/a`)).body;
  t.strictSame(created.body, inJson);
  t.strictSame((await ask(server, `${PODS}/a`)).body, inJson);
  const list = await ask(server, `${PODS}?limit=1`);
  const json = (await server.ask(`${PODS}?limit=1`)).body;
  t.match(list.body, { kind: 'PodList', apiVersion: 'v1', metadata: { remainingItemCount: 1 } });
  t.equal(list.body.metadata.resourceVersion, json.metadata.resourceVersion);
  t.strictSame(list.body.items, json.items.map(bare));
  for (const round of [1, 2]) {
    const { body } = await ask(server, PODS);
    t.strictSame(body.items, (await server.ask(PODS)).body.items.map(bare), `round ${round}`);
  }
  const roles = '/apis/rbac.authorization.k8s.io/v1beta1/clusterroles';
  const older = await ask(server, roles);
  const { length } = (await server.ask(roles)).body.items;
  t.match(older.body, { apiVersion: 'rbac.authorization.k8s.io/v1beta1', items: { length } });
});

t.test('protobuf answers: metadata only', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  await server.create(PODS, pod('a'));
  const { metadata } = (await server.ask(`${PODS}/a`)).body;
  const as = (shape: string, v = 'v1') => `${PROTOBUF};as=${shape};g=meta.k8s.io;v=${v}`;
  const one = await ask(server, `${PODS}/a`, as('PartialObjectMetadata'));
  const kind = 'PartialObjectMetadata';
  t.strictSame(one.body, { kind, apiVersion: 'meta.k8s.io/v1', metadata });
  for (const version of ['v1', 'v1beta1']) {
    const list = await ask(server, PODS, as('PartialObjectMetadataList', version));
    t.equal(list.type, PROTOBUF);
    t.match(list.body, { kind: 'PartialObjectMetadataList', items: [{ metadata }] });
  }
  const wrong = await ask(server, PODS, as('PartialObjectMetadata'));
  t.match(wrong.body, {
    code: 406,
    message: /but the requested object is a list \(\*core.PodList\)/,
  });
});

t.test(
  'protobuf answers: custom resources have JSON only, except for their metadata',
  async (t) => {
    const server = await startServer(t);
    await server.createNamespace();
    const schema = { openAPIV3Schema: { type: 'object' } };
    await server.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
      metadata: { name: 'pods.example.com' },
      spec: {
        group: 'example.com',
        scope: 'Namespaced',
        names: { kind: 'Pod', plural: 'pods' },
        versions: [{ name: 'v1', served: true, storage: true, schema }],
      },
    });
    const path = '/apis/example.com/v1/namespaces/default/pods';
    await server.create(path, { metadata: { name: 'a' } });
    t.match(await ask(server, path), { type: 'application/json', body: { items: { length: 1 } } });
    t.match((await ask(server, path, PROTOBUF)).body, { code: 406, reason: 'NotAcceptable' });
    const metadata = `${PROTOBUF};as=PartialObjectMetadataList;g=meta.k8s.io;v=v1`;
    const { type, body } = await ask(server, path, `${metadata},application/json`);
    t.equal(type, PROTOBUF);
    t.match(body, { kind: 'PartialObjectMetadataList', items: [{ metadata: { name: 'a' } }] });
  },
);

t.test(
  'protobuf answers: other clients get a supported format, or 406 with a message',
  async (t) => {
    const server = await startServer(t);
    const only = 'only the following media types are accepted: ';
    const path = '/api/v1/namespaces';
    const typeFor = async (accept: string) => (await ask(server, path, accept)).type;
    t.equal(await typeFor(`application/json;q=0.5,${PROTOBUF}`), PROTOBUF);
    t.equal(await typeFor(`${PROTOBUF};q=0.5,application/json`), 'application/json');
    t.equal(
      await typeFor(`application/cbor,${PROTOBUF};as=Table;g=meta.k8s.io;v=v1,*/*`),
      'application/json',
    );
    const cbor = await ask(server, path, 'application/cbor');
    t.equal(cbor.code, 406);
    t.match(cbor.body.message, `application/json, application/yaml, ${PROTOBUF}`);
    const watch = await ask(server, `${path}?watch=1`, 'application/yaml');
    t.equal(
      watch.body.message,
      `${only}application/json;stream=watch, ${PROTOBUF};stream=watch`,
      'YAML has no frames',
    );
  },
);

t.test('protobuf answers: errors and deletions', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const missing = await ask(server, `${MAPS}/none`);
  t.equal(missing.type, PROTOBUF);
  t.match(missing.body, {
    kind: 'Status',
    apiVersion: 'v1',
    code: 404,
    reason: 'NotFound',
    details: { name: 'none', kind: 'configmaps' },
  });
  await server.create(MAPS, { metadata: { name: 'a' } });
  const remove = (uid: string) => {
    const options = { kind: 'DeleteOptions', apiVersion: 'v1', preconditions: { uid } };
    const body = encodeProtobuf(options);
    return ask(server, `${MAPS}/a`, undefined, {
      method: 'DELETE',
      body,
      headers: { 'Content-Type': PROTOBUF },
    });
  };
  t.match((await remove('other')).body, { reason: 'Conflict' });
  const { uid } = (await server.ask(`${MAPS}/a`)).body.metadata;
  t.match(await remove(uid), { code: 200, type: PROTOBUF, body: { status: 'Success' } });
});

t.test('protobuf answers: discovery, old and aggregated', async (t) => {
  const server = await startServer(t);
  for (const path of ['/api', '/apis', '/apis/apps', '/apis/apps/v1', '/api/v1']) {
    const answer = await ask(server, path);
    t.equal(answer.type, PROTOBUF);
    const inJson = (await server.ask(path)).body;
    t.strictSame(filled(answer.body), filled({ apiVersion: 'v1', ...inJson }), path);
  }
  const parameters = ';g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
  for (const path of ['/api', '/apis']) {
    const answer = await ask(server, path, `${PROTOBUF}${parameters},application/json`);
    t.equal(answer.type, `${PROTOBUF}${parameters}`);
    const accept = `application/json${parameters}`;
    const inJson = (await server.ask(path, { headers: { accept } })).body;
    t.strictSame(filled(answer.body), filled(inJson), path);
  }
  const { headers } = await server.open('/apis', { headers: { accept: PROTOBUF } });
  const again = { accept: PROTOBUF, 'if-none-match': String(headers['etag']) };
  t.equal((await server.open('/apis', { headers: again })).statusCode, 304);
  const other = await server.open('/apis', { headers: { ...again, accept: 'application/json' } });
  t.equal(other.statusCode, 200, 'the tag is that of one form');
});

/** Drops empty values: protobuf cannot represent them. */
function filled(value: unknown): unknown {
  const nothing = new Set(['""', 'false', 'null', '{}', '[]']);
  return JSON.parse(JSON.stringify(value), (_key, one) =>
    nothing.has(JSON.stringify(one)) ? undefined : one,
  );
}

t.test('protobuf answers: reviews and tokens', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const review = async (group: string, kind: string, spec: object) => {
    const apiVersion = `${group}.k8s.io/v1`;
    const answer = await ask(server, `/apis/${apiVersion}/${kind.toLowerCase()}s`, undefined, {
      method: 'POST',
      body: encodeProtobuf({ apiVersion, kind, metadata: {}, spec }),
      headers: { 'Content-Type': PROTOBUF },
    });
    t.match(answer, { code: 201, type: PROTOBUF, body: { apiVersion, kind } });
    return answer.body.status;
  };
  const resourceAttributes = { verb: 'get', resource: 'pods', namespace: 'default' };
  const jane = { user: 'jane', groups: ['dev'], resourceAttributes };
  const may = (kind: string, spec: object) => review('authorization', kind, spec);
  t.match(await may('SelfSubjectAccessReview', { resourceAttributes }), { allowed: true });
  t.match(await may('SubjectAccessReview', jane), { allowed: false });
  const rules = await may('SelfSubjectRulesReview', { namespace: 'default' });
  t.match(rules.resourceRules[0].verbs, ['*']);
  const self = await review('authentication', 'SelfSubjectReview', {});
  t.match(self.userInfo, { username: 'admin', groups: ['system:masters', 'system:authenticated'] });
  const request = { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec: {} };
  const path = '/api/v1/namespaces/default/serviceaccounts/default/token';
  const issued = await ask(server, path, undefined, {
    method: 'POST',
    body: encodeProtobuf(request),
    headers: { 'Content-Type': PROTOBUF },
  });
  t.match(issued, { code: 201, type: PROTOBUF, body: { kind: 'TokenRequest' } });
  const { token } = issued.body.status;
  const known = await review('authentication', 'TokenReview', { token });
  const username = 'system:serviceaccount:default:default';
  t.match(known, { authenticated: true, user: { username } });
});

/** The first events of a watch: a length of four bytes before each. */
async function events(server: Harness, path: string, accept: string, count: number) {
  const response = await server.open(path, { headers: { Accept: accept } });
  const found: { type: string; object: Record<string, unknown> }[] = [];
  let buffer = Buffer.alloc(0);
  for await (const chunk of response) {
    buffer = Buffer.concat([buffer, chunk as Buffer]);
    while (buffer.length >= 4 && buffer.length >= 4 + buffer.readUInt32BE(0)) {
      const end = 4 + buffer.readUInt32BE(0);
      found.push(watchEvent(buffer.subarray(4, end)));
      buffer = buffer.subarray(end);
    }
    if (found.length >= count) break;
  }
  return { type: response.headers['content-type'], found };
}

/** A type, and a field with a field with the object, which has an envelope of its own. */
function watchEvent(bytes: Buffer) {
  const event = new WireReader(bytes);
  event.tag();
  const type = event.bytes().toString();
  event.tag();
  const extension = new WireReader(event.bytes());
  extension.tag();
  return { type, object: decodeProtobuf(extension.bytes()) as Record<string, unknown> };
}

t.test('protobuf answers: watches, with bookmarks and errors', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  await server.create(MAPS, { metadata: { name: 'a' }, data: { k: 'v' } });
  const object = (await server.ask(`${MAPS}/a`)).body;
  const query =
    'watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=1';
  const { type, found } = await events(server, `${MAPS}?${query}`, `${PROTOBUF};stream=watch`, 2);
  t.equal(type, `${PROTOBUF};stream=watch`);
  t.strictSame(found[0], { type: 'ADDED', object });
  t.match(found[1], {
    type: 'BOOKMARK',
    object: { metadata: { annotations: { 'k8s.io/initial-events-end': 'true' } } },
  });
  const partial = `${PROTOBUF};as=PartialObjectMetadata;g=meta.k8s.io;v=v1`;
  const metadata = await events(server, `${MAPS}?watch=1`, partial, 1);
  t.match(metadata.found[0]?.object, { kind: 'PartialObjectMetadata', metadata: object.metadata });
});

t.test('protobuf answers: a streamed list', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const text = 'x'.repeat(900_000);
  for (let index = 0; index < 10; index++) {
    await server.create(MAPS, { metadata: { name: `m${index}` }, data: { text } });
  }
  const { body } = await ask(server, MAPS);
  t.equal(body.items.length, 10);
  t.ok(body.items.every((item: { data: { text: string } }) => item.data.text === text));
});
