/** The kubelet API: permissions, pages, streams, and a port that is taken. */

import { once } from 'node:events';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import t from 'tap';
import WebSocket from 'ws';
import type { KeyPair } from '../../../src/api/auth/pki.ts';
import { fixedKinds, KindCatalog } from '../../../src/api/discovery/catalog.ts';
import { startKubeletServer } from '../../../src/api/kubelet/server.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import { startServer } from '../http/harness.ts';
import { fakeContainers } from '../streams/fake-container.ts';
import { USAGE } from './figures.ts';

const RBAC = '/apis/rbac.authorization.k8s.io/v1';

const api = await startServer(t);
const ca = api.authority.certificatePem;
const kubelet = await startKubeletServer(
  {
    ...api,
    nodeName: 'n1',
    catalog: new KindCatalog(fixedKinds(allKinds)),
    streamsFor: fakeContainers,
    usage: async () => [USAGE],
    health: [{ name: 'quorum', of: 'ready', check: () => 'none' }],
    clock: systemClock,
    logger: silentLogger,
  },
  // This port is taken.
  { host: '127.0.0.1', port: api.port, tls: { ...api.serving, authorityPems: [ca] } },
);
t.teardown(() => kubelet.close(0));
await api.createNamespace();
for (const nodeName of ['n1', 'n2']) {
  await api.create('/api/v1/namespaces/default/pods', {
    metadata: { name: `on-${nodeName}` },
    spec: { nodeName, containers: [{ name: 'app', image: 'x' }] },
  });
}

const tlsOf = (as: Partial<KeyPair>) => ({ ca, cert: as.certificatePem, key: as.keyPem });

async function ask(path: string, as: Partial<KeyPair> = api.admin): Promise<string> {
  const asked = get({ ...kubelet.address, ...tlsOf(as), path, agent: false });
  const [answer] = await once(asked, 'response');
  return `${answer.statusCode} ${await text(answer)}`;
}

async function readerOf(subresource: string, node = 'n1'): Promise<KeyPair> {
  const metadata = { name: `${subresource}-${node}` };
  const rule = { apiGroups: [''], verbs: ['get'], resources: [`nodes/${subresource}`] };
  await api.create(`${RBAC}/clusterroles`, {
    metadata,
    rules: [{ ...rule, resourceNames: [node] }],
  });
  await api.create(`${RBAC}/clusterrolebindings`, {
    metadata,
    roleRef: { kind: 'ClusterRole', ...metadata },
    subjects: [{ kind: 'User', ...metadata }],
  });
  return api.user(metadata.name);
}

t.test('kubelet API: each path needs its subresource of this node', async (t) => {
  t.equal(await ask('/healthz', {}), '401 Unauthorized\n');
  const metrics = await readerOf('metrics');
  t.match(await ask('/metrics/resource', metrics), /^200 .*node_cpu_usage_seconds_total/s);
  t.match(await ask('/metrics/../pods', metrics), /^404/);
  t.equal(
    await ask('/pods', metrics),
    '403 Forbidden (user=metrics-n1, verb=get, resource=nodes, subresource(s)=[pods proxy])\n',
  );
  t.match(await ask('/pods', await readerOf('pods')), /^200/);
  t.match(await ask('/pods', await readerOf('pods', 'n2')), /^403/);
  const proxy = await readerOf('proxy');
  t.equal(await ask('/healthz', proxy), '200 ok');
  t.match(await ask('/stats/summary', proxy), /^403.*\[stats\]/);
  t.match(await ask('/logs/', proxy), /^403.*\[log\]/);
  t.match(await ask('/exec/default/on-n1/app?command=both&output=1', proxy), /^403.*verb=create/);
});

t.test('kubelet API: serves its own pods only, also without a quorum', async (t) => {
  t.capture(api.store, 'readBarrier', () => Promise.reject(new Error('no quorum')));
  t.same((await ask('/pods')).match(/on-n\d/g), ['on-n1']);
  t.match(await ask('/runningpods/'), /^200.*"items":\[\]/);
  t.match(await ask('/containerLogs/default/on-n1/app'), /^200 log of app/);
  for (const pod of ['on-n2', 'absent', 'on-n1/another-uid']) {
    t.equal(await ask(`/exec/default/${pod}/app`), '404 pod does not exist\n');
  }
});

t.test("kubelet API: exec and port-forward take a kubelet's parameters", async (t) => {
  const open = (path: string) =>
    new WebSocket(
      `wss://127.0.0.1:${kubelet.address.port}${path}`,
      'v4.channel.k8s.io',
      tlsOf(api.admin),
    );
  const said: string[] = [];
  const exec = open('/exec/default/on-n1/app?command=both&output=1&error=1');
  await once(
    exec.on('message', (data) => said.push(String(data))),
    'close',
  );
  t.ok(said.includes('\x01to stdout\n') && said.includes('\x02to stderr\n'));
  const forward = open('/portForward/default/on-n1?port=80');
  t.same([...(await once(forward, 'message'))[0]], [0, 80, 0]);
  forward.terminate();
});
