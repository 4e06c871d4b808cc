/** An untrusted worker tries everything that a replica serves over the mesh. */

import { glob, readFile } from 'node:fs/promises';
import t from 'tap';
import { messageOf } from '../../src/lib/errors.ts';
import { ECHO_METHOD } from '../../src/mesh/packet-size-test.ts';
import { RelayedMesh } from '../../src/mesh/relay/relayed-mesh.ts';
import { keyOf } from '../../src/workers/followed.ts';
import { until } from '../support/until.ts';
import { post, realNodes } from './real-nodes.ts';

/** Before a name is added here, its handler must check its input and find the caller by peer id. */
const OPEN = [
  '/skein/worker/blobs/1',
  '/skein/worker/kubelet/1',
  // The same for every node, by a checked digest.
  '/skein/worker/packages/1',
  '/skein/worker/restored-volume/1',
  '/skein/worker/session/1',
  'worker.call',
  'worker.chaos-stop',
  'worker.clock',
  'worker.confirm-term',
  'worker.images.find',
  'worker.leave',
  'worker.ping',
  'worker.relay',
  'worker.status',
  'worker.sync',
];
/** The mesh itself: hello messages, the frames of requests, and the join, which needs a token. */
const TRANSPORT = ['/skein/control/1', '/skein/join/1', '/skein/rpc/1'];
/** A worker behind NAT asks for a circuit to a replica. The mesh's own tests show to whom it gets one. */
const RELAY_OFFER = 'mesh.relay-offer';
const ROOT = new URL('../..', import.meta.url).pathname;
const within = { deadlineMs: 20_000 };

/** The string literals of the product that fit `form`: all names of that form, and some other words. */
async function literals(form: RegExp): Promise<string[]> {
  const found = new Set<string>();
  for await (const path of glob('{src,agents}/**/*.ts', { cwd: ROOT })) {
    if (/^src\/(console|resources)\//.test(path)) continue;
    const text = await readFile(`${ROOT}/${path}`, 'utf8');
    for (const [, literal = ''] of text.matchAll(/'([\w./-]+)'/g)) {
      if (form.test(literal)) found.add(literal);
    }
  }
  return [...found].sort();
}

const methods = await literals(/^[a-z][\w-]*(\.[a-z][\w-]*)+$/i);
const protocols = await literals(/^\/skein\/.+\/[\d.]+$/);
const topics = await literals(/^skein\/.+\/\d+$/);

t.setTimeout(0);
// The replica's main thread: what it registers, and which of its handlers have run for whom.
const registered = new Set<string>();
const reached: { readonly name: string; readonly by: string }[] = [];
const { serve, handle, subscribe } = RelayedMesh.prototype;
t.teardown(() => void Object.assign(RelayedMesh.prototype, { serve, handle, subscribe }));
RelayedMesh.prototype.serve = function (name, handler, rules) {
  registered.add(name);
  const recording: typeof handler = (body, by, signal) => {
    reached.push({ name, by });
    return handler(body, by, signal);
  };
  serve.call(this, name, recording, rules);
};
RelayedMesh.prototype.handle = function (name, handler, options) {
  registered.add(name);
  const recording: typeof handler = (stream) => {
    reached.push({ name, by: stream.peer });
    return handler(stream);
  };
  handle.call(this, name, recording, options);
};
RelayedMesh.prototype.subscribe = function (name, handler) {
  registered.add(name);
  return subscribe.call(this, name, handler);
};

const nodes = await realNodes(t, 9);
const [first, edge] = [await nodes.settingsOf('first'), await nodes.settingsOf('edge')];
const replica = await nodes.startReplica(first);
const { mesh, store, keyring } = replica.core;
await until(() => store.get(keyOf('Namespace', 'default')) !== undefined);
const secret = { name: 'vault', namespace: 'default' };
await replica.client
  .as('admin', ['system:masters'])
  .create('Secret', { metadata: secret, stringData: { word: 'sesame' } });
const { token } = await post<{ token: string }>(first, '/worker-tokens', { role: 'worker' });
const worker = await nodes.startWorker(edge, token);
const own = worker.core.mesh;
await until(() => worker.core.uplink.home === mesh.self);
const closedOnesReached = () =>
  reached.filter(({ name, by }) => by === own.self && !OPEN.includes(name));

t.test(
  'untrusted: the scan finds all that a replica registers, and only the listed names are open',
  async (t) => {
    const scanned = [...methods, ...protocols, ...topics];
    t.ok(registered.size > 15, `${registered.size} registered`);
    t.strictSame([...registered.difference(new Set(scanned))], []);
    t.strictSame(scanned.filter((name) => /^(\/skein\/)?worker[./]/.test(name)).sort(), OPEN);
  },
);

t.test('untrusted: every other method is refused', async (t) => {
  const closed = methods.filter((name) => ![...OPEN, RELAY_OFFER, ECHO_METHOD].includes(name));
  const served = [];
  for (const name of closed) {
    const outcome = await own.request(mesh.self, name, {}, within).then(String, messageOf);
    const isUnknown = !registered.has(name) && outcome === `the peer does not serve ${name}`;
    if (!isUnknown && outcome !== `${name} is not open to workers`)
      served.push(`${name}: ${outcome}`);
  }
  t.strictSame([served, closedOnesReached()], [[], []], `${closed.length} names`);
});

t.test(
  'untrusted: every other protocol is reset, whether the main or the consensus thread serves it',
  async (t) => {
    const closed = protocols.filter((name) => ![...OPEN, ...TRANSPORT].includes(name));
    // Those of node agents, which this replica does not run. The consensus thread serves the others.
    for (const name of closed.filter((one) => !registered.has(one) && !/raft|snapshot/.test(one))) {
      mesh.handle(name, () => {});
    }
    await mesh.request(own.self, 'liveness.report', null, within);
    for (const name of closed) {
      // Each of these handlers would wait for a first frame.
      const outcome = await own
        .openStream(mesh.self, name, within)
        .then((stream) => until(() => stream.closed.aborted, name).then(() => 'reset'), messageOf);
      t.match(outcome, /reset/, name);
    }
    t.strictSame(closedOnesReached(), []);
  },
);

t.test(
  'untrusted: no gossip passes in either direction, even if the worker takes the replica for a member',
  async (t) => {
    const heard: string[] = [];
    own.admit(new Map([[mesh.self, mesh.addresses()]]));
    await until(() => own.peers().some(({ connected }) => connected));
    for (const topic of topics) {
      for (const node of [mesh, own]) {
        t.teardown(node.subscribe(topic, (_, from) => heard.push(`${topic} of ${from}`)));
      }
    }
    for (let round = 0; round < 20; round++) {
      for (const topic of topics)
        for (const node of [mesh, own]) node.publish(topic, Uint8Array.of(round));
      await own.request(mesh.self, 'worker.status', null, within);
    }
    t.strictSame(heard, [], `${topics}`);
  },
);

t.test('untrusted: it has no key and no Secret, in memory or on its disk', async (t) => {
  const status = await own.request(mesh.self, 'worker.status', null, within);
  await t.rejects(worker.client.get('Secret', secret));
  await worker.stop();
  const texts = [JSON.stringify(status)];
  for (const { key, bytes } of worker.core.store.view('/').values()) texts.push(key, `${bytes}`);
  for await (const file of glob(`${edge.dataDir}*/**`, { withFileTypes: true })) {
    if (file.isFile()) texts.push(await readFile(`${file.parentPath}/${file.name}`, 'latin1'));
  }
  const { caKeyPem, tokenKeyPem, secretsKey = '' } = keyring.keys;
  const lines = [caKeyPem, tokenKeyPem].map((pem) => pem.split('\n')[1] ?? '');
  const hidden = [...lines, secretsKey, btoa('sesame'), 'join-tokens'];
  t.strictSame(
    hidden.filter((part) => texts.some((text) => text.includes(part))),
    [],
  );
});
