/** Permissions, failing members and policy verdicts of the handlers below /skein/v1. */

import t from 'tap';
import { Query } from '../../../src/api/http/query.ts';
import { failure } from '../../../src/api/status.ts';
import type { Reachability, UsageHistory } from '../../../src/contracts/views.ts';
import { serveMembers } from '../../../src/diagnostics/history/ask-members.ts';
import { viewHandlers } from '../../../src/diagnostics/history/handlers.ts';
import { NodeHistory } from '../../../src/diagnostics/history/node-history.ts';
import type { Access, Resource } from '../../../src/diagnostics/types.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { memberKey, readMembers } from '../../../src/membership/members.ts';
import type { NetworkPolicy } from '../../../src/resources/generated/kinds.ts';
import { pod, TestCluster } from '../../agents/cluster/support.ts';
import { withInbox } from '../../support/inbox.ts';

const { client, clock, store, system } = await TestCluster.start({
  namespaces: ['default', 'other'],
});
t.teardown(() => client.stop());
for (const node of ['a', 'dead', 'old']) {
  const value = Buffer.from(JSON.stringify({ node, peer: node }));
  const put = { op: 'put', key: memberKey(node), value, revisionOffset: -1 } as const;
  await store.transact({ checks: [], operations: [put] });
}
const PODS = [
  ['default', 'web'],
  ['default', 'db'],
  ['other', 'backup'],
] as const;
for (const [index, [namespace, name]] of PODS.entries()) {
  const containers = [
    { name: 'main', image: 'test', ports: [{ name: 'sql', containerPort: 5432 }] },
  ];
  const metadata = { namespace, name, labels: { app: name } };
  const made = await client.create('Pod', {
    ...pod(name, { nodeName: 'a', containers }),
    metadata,
  });
  await client.updateStatus('Pod', { ...made, status: { podIP: `10.244.0.${index + 1}` } });
}
const history = new NodeHistory('a');
history.recordPods(
  0,
  PODS.map(([namespace, name], index) => ({
    namespace,
    name,
    uid: name,
    reading: new Map([['main', { memory: index }]]),
  })),
);
const mesh = {
  self: 'a',
  serve: () => {},
  request: (peer: string) =>
    Promise.reject(new SkeinError(peer === 'old' ? 'remote-failed' : 'peer-unreachable', 'no')),
};
const members = serveMembers(
  { ...withInbox(mesh), members: () => readMembers(store) },
  { history: (question) => history.answer(0, question), actors: () => system.tree() },
);
const handlers = viewHandlers({ members, client, clock, networkPolicy: true });

/** A grant is a pattern for `<verb> <resource> <namespace>/<name>`. */
async function ask<T>(url: string, grant = /./): Promise<T> {
  const may = (verb: string, { resource, subresource, namespace = '', name = '' }: Resource) =>
    grant.test(`${verb} ${resource}${subresource ? `/${subresource}` : ''} ${namespace}/${name}`);
  const require = (verb: string, resource: Resource) => {
    if (!may(verb, resource)) throw failure(403, 'Forbidden', 'forbidden');
  };
  const [name = '', query = ''] = url.split('?');
  const request = { rest: '', query: new Query(query), signal: new AbortController().signal };
  return (await handlers[name]?.({ ...request, access: { may, require } as Access })) as T;
}

t.test('history: each question needs exactly its permission', async (t) => {
  const cases = {
    'history?kind=Node&name=a&namespace=default': 'get nodes /a',
    'history?kind=Node': 'list nodes /',
    'history?kind=Pod&namespace=default&name=web': 'get pods default/web',
    'history?kind=Pod&namespace=default': 'list pods default/',
    'history?kind=Pod': 'list pods /',
    'actors?node=a': 'get nodes/proxy /a',
  };
  for (const [url, needed] of Object.entries(cases)) {
    await t.resolves(ask(url, new RegExp(`^${needed}$`)), url);
    await t.rejects(ask(url, new RegExp(`^(?!${needed}$)`)), /forbidden/);
  }
  await t.rejects(ask('reachability?namespace=default', /pods/), /forbidden/);
  await t.rejects(ask('reachability?namespace=default', /networkpolicies/), /forbidden/);
});

t.test('history: the largest pods come from the nodes that answer', async (t) => {
  const url = 'history?kind=Pod&namespace=default&top=memory';
  const { series, warnings } = await ask<UsageHistory>(url);
  t.strictSame(
    series.map(({ subject }) => subject.name),
    ['db', 'web'],
  );
  t.match(warnings, [/node dead does not answer/, /node old .* older release/]);
  t.strictSame((await ask<UsageHistory>(url, /pods/)).warnings, ['a node does not answer']);
});

t.test('history: errors name the parameter, the pod or the node', async (t) => {
  await t.rejects(ask('history?range=9h'), /range: expected one of 1h, 6h/);
  await t.rejects(ask('history?kind=Pod&top=diskUsed'), /top: expected/);
  await t.rejects(ask('history?kind=Pod&name=web'), /"namespace" is required/);
  await t.rejects(ask('history?kind=Pod&namespace=other&name=web'), /other\/web does not exist/);
  await t.rejects(ask('history?name=z'), /no member of the cluster is called z/);
  await t.rejects(ask('actors?node=dead'), /node dead does not answer/);
});

t.test('reachability: both ends decide, and unreadable namespaces are left out', async (t) => {
  const isolate = (app: string, spec: Partial<NetworkPolicy['spec']>) =>
    client.create('NetworkPolicy', {
      metadata: { namespace: 'default', name: app },
      spec: { podSelector: { matchLabels: { app } }, ...spec },
    });
  await isolate('db', {
    policyTypes: ['Ingress', 'Egress'],
    ingress: [
      { from: [{ podSelector: {} }], ports: [{ port: 'sql' }, { port: 8000, endPort: 9000 }] },
      {
        from: [{ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'other' } } }],
        ports: [{ protocol: 'UDP' }],
      },
    ],
  });
  await isolate('web', {
    policyTypes: ['Egress'],
    egress: [{ to: [{ podSelector: {} }], ports: [{ port: 1, endPort: 8080 }] }],
  });
  const allowed = async (grant?: RegExp) => {
    const { parties, allowed } = await ask<Reachability>('reachability?namespace=default', grant);
    const name = (index: number) => parties[index]?.workload?.name ?? 'outside';
    return allowed.map(({ from, to, ports }) => `${name(from)} > ${name(to)} ${ports}`).sort();
  };
  const own = ['outside > web all', 'web > db 5432/TCP,8000-8080/TCP'];
  t.strictSame(await allowed(), ['backup > db UDP', 'backup > web all', ...own]);
  t.strictSame(await allowed(/ default\//), own);
});
