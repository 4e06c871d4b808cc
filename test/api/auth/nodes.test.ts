/** The node authorizer and NodeRestriction, over HTTP. */

import t from 'tap';
import {
  REBOOT_ANNOTATION,
  UPGRADING_ANNOTATION,
} from '../../../agents/common/node-maintenance.ts';
import { referencesOf } from '../../../src/api/auth/nodes/pod-references.ts';
import { DRAIN_ANNOTATION } from '../../../src/features/chaos/kinds/kinds.ts';
import { RESULT_ANNOTATION } from '../../../src/features/maintenance/cluster/reboots/reboot-result.ts';
import type { Pod } from '../../../src/resources/generated/kinds.ts';
import { certificateRequest } from '../../support/certificate-request.ts';
import { type Harness, startServer } from '../http/harness.ts';

const API = '/api/v1/namespaces/default';
const image = { name: 'c', image: 'x' };
const uses = (secret: string, claim: string) => ({
  containers: [{ ...image, envFrom: [{ secretRef: { name: secret } }] }],
  volumes: [{ name: 'v', persistentVolumeClaim: { claimName: claim } }],
});

t.test('nodes: all references of a pod are found', async (t) => {
  const pod: Pod = {
    metadata: { name: 'web', namespace: 'default', labels: { secret: 'no' } },
    spec: {
      serviceAccountName: 'robot',
      imagePullSecrets: [{ name: 'pull' }],
      nodeSelector: { secret: 'no', configMap: 'no' },
      initContainers: [
        { ...image, env: [{ name: 'A', valueFrom: { secretKeyRef: { name: 'env', key: 'a' } } }] },
      ],
      containers: [{ ...image, envFrom: [{ configMapRef: { name: 'from' } }] }],
      volumes: [
        { name: 'a', secret: { secretName: 'volume' } },
        { name: 'b', configMap: { name: 'files' } },
        { name: 'c', projected: { sources: [{ secret: { name: 'part' } }] } },
        { name: 'd', persistentVolumeClaim: { claimName: 'data' } },
        { name: 'e', ephemeral: {} },
      ],
    },
  };
  t.same([...referencesOf(pod)].sort(), [
    'configmaps/files',
    'configmaps/from',
    'persistentvolumeclaims/data',
    'persistentvolumeclaims/web-e',
    'secrets/env',
    'secrets/part',
    'secrets/pull',
    'secrets/volume',
    'serviceaccounts/robot',
  ]);
});

async function start(test: Parameters<typeof startServer>[0]): Promise<Harness> {
  const server = await startServer(test);
  await server.createNamespace();
  for (const name of ['n1', 'n2']) {
    await server.create('/api/v1/nodes', { metadata: { name } });
    await server.create(`${API}/secrets`, { metadata: { name: `of-${name}` } });
    await server.create(`${API}/pods`, {
      metadata: { name: `on-${name}` },
      spec: { nodeName: name, ...uses(`of-${name}`, `of-${name}`) },
    });
  }
  return server;
}

t.test('nodes: may read what their pods refer to, and nothing else', async (t) => {
  const server = await start(t);
  const as = await server.user('system:node:n1', ['system:nodes']);
  const code = async (path: string) => (await server.ask(path, { as })).code;
  t.equal(await code('/api/v1/nodes/n1'), 200);
  t.equal(await code('/api/v1/nodes?fieldSelector=metadata.name%3Dn1'), 200);
  t.equal(await code('/api/v1/nodes'), 403);
  t.equal(await code('/api/v1/nodes/n2'), 403);
  t.equal(await code('/api/v1/pods?fieldSelector=spec.nodeName%3Dn1'), 200);
  t.equal(await code('/api/v1/pods?fieldSelector=spec.nodeName%3Dn2'), 403);
  t.equal(await code('/api/v1/pods?fieldSelector=spec.nodeName!%3Dn1'), 403);
  t.match(await server.ask('/api/v1/pods', { as }), {
    code: 403,
    body: { message: /: can only list\/watch pods with spec.nodeName field selector$/ },
  });
  t.equal(await code(`${API}/pods/on-n1`), 200);
  t.equal(await code(`${API}/pods/on-n2`), 403);
  const named = 'pods?fieldSelector=metadata.name%3D';
  t.equal(await code(`${API}/${named}on-n1`), 200);
  t.equal(await code(`/api/v1/${named}on-n2`), 403, 'not by name in all namespaces');
  t.equal(await code(`${API}/${named}later`), 403, 'nor one that may come to another node');
  t.equal(await code(`${API}/secrets/of-n1`), 200);
  t.equal(await code(`${API}/secrets?fieldSelector=metadata.name%3Dof-n1`), 200);
  t.match(await server.ask(`${API}/secrets/of-n2`, { as }), {
    code: 403,
    body: { message: /: no relationship found between node 'n1' and this object$/ },
  });
  t.equal(await code(`${API}/secrets`), 403, 'not all of them');
  t.equal(await code(`${API}/persistentvolumeclaims/of-n1`), 404, 'allowed, if it were there');
  t.equal(await code(`${API}/persistentvolumeclaims/of-n2`), 403);
  await server.ask(`${API}/pods/on-n1?gracePeriodSeconds=0`, { method: 'DELETE' });
  t.equal(await code(`${API}/secrets/of-n1`), 403, 'until the pod is gone');
  const metadata = { name: 'late', labels: { nodeName: 'n1' } };
  await server.create(`${API}/pods`, { metadata, spec: uses('of-n2', 'of-n2') });
  t.equal(await code(`${API}/secrets/of-n2`), 403, 'a label binds no pod');
  await server.create(`${API}/pods/late/binding`, { metadata, target: { name: 'n1' } });
  t.equal(await code(`${API}/secrets/of-n2`), 200, 'a binding does');
});

t.test('nodes: may not write the notes of their own disruptions', async (t) => {
  const server = await start(t);
  const node = { as: await server.user('system:node:n1', ['system:nodes']) };
  const annotate = (path: string, annotations: object, sender: object) =>
    server.ask(path, {
      ...sender,
      method: 'PATCH',
      body: { metadata: { annotations } },
      headers: { 'Content-Type': 'application/merge-patch+json' },
    });
  const own = '/api/v1/nodes/n1';
  for (const key of [
    UPGRADING_ANNOTATION,
    REBOOT_ANNOTATION,
    RESULT_ANNOTATION,
    DRAIN_ANNOTATION,
  ]) {
    t.match(await annotate(own, { [key]: 'forged' }, node), {
      code: 403,
      body: { message: `node "n1" is not allowed to modify the annotation ${key}` },
    });
    t.equal((await annotate(own, { [key]: 'true' }, {})).code, 200, 'a controller may');
    t.equal((await annotate(own, { [key]: null }, node)).code, 403, 'nor remove it');
    t.equal((await annotate(`${own}/status`, { [key]: 'x' }, node)).code, 403, 'nor by status');
    t.match(await annotate(own, { 'acme.com/last': key }, node), {
      code: 200,
      body: { metadata: { annotations: { [key]: 'true', 'acme.com/last': key } } },
    });
  }
});

t.test('nodes: may write their own Node and the status of their pods', async (t) => {
  const server = await start(t);
  const as = await server.user('system:node:n1', ['system:nodes']);
  const patch = (path: string, body: object) =>
    server.ask(path, {
      as,
      method: 'PATCH',
      body,
      headers: { 'Content-Type': 'application/merge-patch+json' },
    });
  const code = async (path: string, body: object) => (await patch(path, body)).code;
  const labelled = (key: string) => ({ metadata: { labels: { [key]: 'x' } } });
  t.equal(await code('/api/v1/nodes/n1', labelled('topology.kubernetes.io/zone')), 200);
  t.equal(await code('/api/v1/nodes/n1', labelled('acme.com/rack')), 200);
  t.match(await patch('/api/v1/nodes/n1', labelled('node-restriction.kubernetes.io/pci')), {
    code: 403,
    body: { message: /is not allowed to modify labels: node-restriction.kubernetes.io\/pci$/ },
  });
  const taints = [{ key: 'a', effect: 'NoSchedule' }];
  t.equal(await code('/api/v1/nodes/n1', { spec: { taints } }), 403, 'not its taints');
  t.equal(await code('/api/v1/nodes/n2', labelled('acme.com/rack')), 403, 'not another node');
  t.equal(await code(`${API}/pods/on-n1/status`, { status: { phase: 'Running' } }), 200);
  t.equal(await code(`${API}/pods/on-n2/status`, { status: { phase: 'Running' } }), 403);
  const owner = { apiVersion: 'v1', kind: 'Node', name: 'n2', uid: 'x' };
  for (const path of ['/api/v1/nodes/n1', '/api/v1/nodes/n1/status']) {
    t.match(await patch(path, { metadata: { ownerReferences: [owner] } }), {
      code: 403,
      body: { message: /node "n1" is not allowed to modify ownerReferences$/ },
    });
    t.equal(await code(path, labelled('node-restriction.kubernetes.io/pci')), 403, path);
  }
  t.match(await patch(`${API}/pods/on-n1/status`, labelled('app')), {
    code: 403,
    body: { message: /node "n1" cannot update labels through pod status$/ },
  });
  await server.create(`${API}/persistentvolumeclaims`, {
    metadata: { name: 'of-n1' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  });
  const claim = `${API}/persistentvolumeclaims/of-n1/status`;
  t.equal(await code(claim, { status: { capacity: { storage: '1Gi' } } }), 200);
  t.equal(await code(claim, labelled('app')), 403, 'nor a claim');
  const post = async (path: string, body: object) =>
    (await server.ask(path, { as, method: 'POST', body })).code;
  t.equal(await post('/api/v1/nodes', { metadata: { name: 'n3' } }), 403, 'nor make others');
  await server.createNamespace('kube-node-lease');
  const leases = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
  const csiNodes = '/apis/storage.k8s.io/v1/csinodes';
  for (const [path, spec] of [
    [leases, {}],
    [csiNodes, { drivers: [] }],
  ] as const) {
    t.equal(await post(path, { metadata: { name: 'n2' }, spec }), 403, `${path} of n2`);
    t.equal(await post(path, { metadata: { name: 'n1' }, spec }), 201, `${path} of n1`);
  }
  const token = `${API}/serviceaccounts/default/token`;
  const boundTo = async (name: string) => {
    const { uid } = (await server.ask(`${API}/pods/${name}`)).body.metadata;
    return { boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name, uid } };
  };
  const [one, two] = await Promise.all(['on-n1', 'on-n2'].map((name) => boundTo(name)));
  t.equal(await post(token, { spec: one }), 201);
  t.equal(await post(token, { spec: two }), 403, 'no tokens for pods of others');
  const { uid: _uid, ...unsure } = one?.boundObjectRef ?? {};
  t.equal(await post(token, { spec: { boundObjectRef: unsure } }), 403, 'nor for a later one');
  t.match(
    await server.ask(token, {
      as,
      method: 'POST',
      body: { spec: { ...one, audiences: ['vault'] } },
    }),
    {
      code: 403,
      body: { message: /: audience "vault" not found in pod spec volume, system:node/ },
    },
  );
  t.equal(await post(token, { spec: { ...one, audiences: ['a', 'b'] } }), 403);
  const projected = { sources: [{ serviceAccountToken: { audience: 'vault', path: 'token' } }] };
  await server.create(`${API}/pods`, {
    metadata: { name: 'keeper' },
    spec: { nodeName: 'n1', containers: [image], volumes: [{ name: 'v', projected }] },
  });
  const keeper = await boundTo('keeper');
  t.equal(await post(token, { spec: { ...keeper, audiences: ['vault'] } }), 201);
  t.equal(await post(token, { spec: {} }), 403, 'nor for longer than a pod');
  const pod = { metadata: { name: 'p' }, spec: { nodeName: 'n1', containers: [image] } };
  t.equal(await post(`${API}/pods`, pod), 403, 'only mirrors of what it runs anyway');
});

t.test('nodes: a mirror pod is owned by its node, and refers to no API objects', async (t) => {
  const server = await start(t);
  const as = await server.user('system:node:n1', ['system:nodes']);
  const node = await server.ask('/api/v1/nodes/n1');
  const { uid } = (node.body as { metadata: { uid: string } }).metadata;
  const owner = { apiVersion: 'v1', kind: 'Node', name: 'n1', uid, controller: true };
  const annotations = { 'kubernetes.io/config.mirror': 'x' };
  const volumes = [{ name: 'v', persistentVolumeClaim: { claimName: 'claim' } }];
  const post = (ownerReferences: object[], spec: object = {}, more: object = { annotations }) =>
    server.ask(`${API}/pods`, {
      as,
      method: 'POST',
      body: {
        metadata: { name: 'p', ownerReferences, ...more },
        spec: { nodeName: 'n1', containers: [image], ...spec },
      },
    });
  const refusals: [why: RegExp, answer: ReturnType<typeof post>][] = [
    [/only create pods with an owner reference set to itself$/, post([])],
    [
      /with a single owner reference set to itself$/,
      post([owner, { ...owner, controller: false, name: 'n2' }]),
    ],
    [/with an owner reference set to itself$/, post([{ ...owner, name: 'n2' }])],
    [/a controller owner reference set to itself$/, post([{ ...owner, controller: false }])],
    [/must not set blockOwnerDeletion/, post([{ ...owner, blockOwnerDeletion: true }])],
    [/^.*node n1 UID mismatch: expected .* got other$/, post([{ ...owner, uid: 'other' }])],
    [/may not reference service accounts$/, post([owner], { serviceAccountName: 'default' })],
    [
      /a mirror pod may not reference secrets$/,
      post([owner], { imagePullSecrets: [{ name: 's' }] }),
    ],
    [/can not create pods that reference other objects$/, post([owner], { volumes })],
    [
      /reference other objects$/,
      post([owner], { resourceClaims: [{ name: 'a', resourceClaimName: 'a' }] }),
    ],
    [
      /reference other objects$/,
      post([owner], { volumes: [{ name: 'v', csi: { driver: 'a.b' } }] }),
    ],
  ];
  for (const [message, answer] of refusals) {
    t.match(await answer, { code: 403, body: { message } }, String(message));
  }
  t.match(await post([owner]), { code: 201 });
  const changed = { metadata: { annotations: { 'kubernetes.io/config.mirror': 'y' } } };
  const headers = { 'Content-Type': 'application/merge-patch+json' };
  t.match(await server.ask(`${API}/pods/p`, { method: 'PATCH', body: changed, headers }), {
    code: 422,
    body: { message: /may not remove or update mirror pod annotation/ },
  });
  t.match(await server.ask(`${API}/pods/on-n1`, { method: 'PATCH', body: changed, headers }), {
    code: 422,
    body: { message: /may not add mirror pod annotation/ },
  });
});

t.test('nodes: no role lets them change the objects of other nodes', async (t) => {
  const server = await start(t);
  const rbac = '/apis/rbac.authorization.k8s.io/v1';
  const metadata = { name: 'all' };
  await server.create(`${rbac}/clusterroles`, {
    metadata,
    rules: [{ apiGroups: ['*'], resources: ['*'], verbs: ['*'] }],
  });
  await server.create(`${rbac}/clusterrolebindings`, {
    metadata,
    roleRef: { kind: 'ClusterRole', name: 'all' },
    subjects: [{ kind: 'Group', name: 'system:nodes' }],
  });
  await server.createNamespace('kube-node-lease');
  const leases = (namespace: string) =>
    `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
  await server.create(leases('kube-node-lease'), { metadata: { name: 'n2' } });
  await server.create('/apis/storage.k8s.io/v1/csinodes', {
    metadata: { name: 'n2' },
    spec: { drivers: [] },
  });
  const as = await server.user('system:node:n1', ['system:nodes']);
  const code = async (method: string, path: string, body: object = {}) => {
    const headers = {
      'Content-Type': `application/${method === 'PATCH' ? 'merge-patch+' : ''}json`,
    };
    return (await server.ask(`${path}?dryRun=All`, { as, method, body, headers })).code;
  };
  const note = { metadata: { annotations: { a: 'b' } } };
  for (const path of [
    `${API}/pods/on-n2`,
    '/api/v1/nodes/n2',
    `${leases('kube-node-lease')}/n2`,
    '/apis/storage.k8s.io/v1/csinodes/n2',
  ]) {
    t.same([await code('PATCH', path, note), await code('DELETE', path)], [403, 403], path);
  }
  t.equal(await code('PATCH', `${API}/pods/on-n2/status`, { status: { phase: 'Failed' } }), 403);
  t.equal(await code('PATCH', `${API}/pods/on-n1`, note), 403, 'of its own pods only the status');
  t.equal(await code('POST', leases('default'), { metadata: { name: 'n1' } }), 403);
  const evict = (name: string) =>
    code('POST', `${API}/pods/${name}/eviction`, { metadata: { name } });
  t.same([await evict('on-n1'), await evict('on-n2')], [201, 403]);
  await server.create(`${API}/pods`, { metadata: { name: 'free' }, spec: { containers: [image] } });
  t.equal(
    await code('POST', `${API}/pods/free/binding`, {
      metadata: { name: 'free' },
      target: { name: 'n1' },
    }),
    403,
  );
  t.equal(await code('DELETE', `${API}/pods/on-n1`), 200);
});

t.test('nodes: ask for kubelet certificates in their own name only', async (t) => {
  const server = await start(t);
  const as = await server.user('system:node:n1', ['system:nodes']);
  const ask = async (name: string) => {
    const request = await certificateRequest({
      name: `system:node:${name}`,
      groups: ['system:nodes'],
    });
    const spec = {
      request,
      signerName: 'kubernetes.io/kube-apiserver-client-kubelet',
      usages: ['digital signature', 'client auth'],
    };
    return server.ask('/apis/certificates.k8s.io/v1/certificatesigningrequests', {
      as,
      method: 'POST',
      body: { metadata: { name }, spec },
    });
  };
  t.match(await ask('n1'), { code: 201 });
  t.match(await ask('n2'), { code: 403, body: { message: /with CN=system:node:n1$/ } });
});

t.test('nodes: a token is bound only to a pod of its service account', async (t) => {
  const server = await start(t);
  await server.create(`${API}/serviceaccounts`, { metadata: { name: 'robot' } });
  const body = { spec: { boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name: 'on-n1' } } };
  t.match(await server.ask(`${API}/serviceaccounts/robot/token`, { method: 'POST', body }), {
    code: 400,
    body: { message: /different serviceaccount name/ },
  });
});

t.test('nodes: have their own ResourceSlices, and read the claims of their pods', async (t) => {
  const server = await start(t);
  const as = await server.user('system:node:n1', ['system:nodes']);
  const root = '/apis/resource.k8s.io/v1';
  const slice = (name: string) => ({
    metadata: { name },
    spec: { driver: 'x.io', nodeName: name, pool: { name, resourceSliceCount: 1 } },
  });
  await server.create(`${root}/resourceslices`, slice('n2'));
  const resourceClaims = [{ name: 'a', resourceClaimName: 'own' }];
  const spec = { nodeName: 'n1', containers: [image], resourceClaims };
  await server.create(`${API}/pods`, { metadata: { name: 'claiming' }, spec });
  for (const [code, method, path, body] of [
    [201, 'POST', 'resourceslices', slice('n1')],
    [403, 'POST', 'resourceslices', slice('n3')],
    [200, 'PUT', 'resourceslices/n1', slice('n1')],
    [403, 'GET', 'resourceslices/n2'],
    [403, 'GET', 'resourceslices'],
    [403, 'DELETE', 'resourceslices?fieldSelector=spec.nodeName%3Dn2'],
    [200, 'DELETE', 'resourceslices?fieldSelector=spec.nodeName%3Dn1'],
    [404, 'GET', 'namespaces/default/resourceclaims/own'],
    [403, 'GET', 'namespaces/default/resourceclaims/other'],
  ] as const) {
    t.equal(
      (await server.ask(`${root}/${path}`, { as, method, body })).code,
      code,
      `${method} ${path}`,
    );
  }
});
