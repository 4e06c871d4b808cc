/** The permissions for the parts of a ResourceClaim's status. */

import t, { type Test } from 'tap';
import { identityOf, serviceAccountIdentity } from '../../../agents/common/identity.ts';
import type { UserInfo } from '../../../src/api/types.ts';
import { startServer } from '../http/harness.ts';

const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const CLAIMS = '/apis/resource.k8s.io/v1/namespaces/default/resourceclaims';
const TYPE = { apiVersion: 'resource.k8s.io/v1', kind: 'ResourceClaim' };
const [GPU, NIC] = ['gpu.example.com', 'nic.example.com'];
const CONSUMER = { resource: 'pods', name: 'p', uid: 'u' };
const BY_NAME = { key: 'metadata.name', operator: 'In', values: ['a'] };
const METHODS = {
  update: ['PUT', 'application/json', ''],
  patch: ['PATCH', 'application/merge-patch+json', ''],
  apply: ['PATCH', 'application/apply-patch+yaml', '?fieldManager=test&force=true'],
} as const;

const device = (driver: string) => ({ driver, pool: 'p', device: 'd' });
const report = (driver: string, value = 1) => ({ ...device(driver), data: { value } });
const allocationOn = (...nodeSelectorTerms: object[]) => ({
  devices: { results: [GPU, NIC].map((driver) => ({ request: 'r', ...device(driver) })) },
  ...(nodeSelectorTerms.length > 0 && { nodeSelector: { nodeSelectorTerms } }),
});
const allocation = allocationOn({ matchFields: [BY_NAME] });

const userOf = ({ user, groups }: ReturnType<typeof identityOf>): UserInfo => ({
  name: user,
  groups,
});
const onNodes = (user: UserInfo, ...nodes: string[]): UserInfo => ({
  ...user,
  extra: { 'authentication.kubernetes.io/node-name': nodes },
});

async function start(t: Test) {
  const api = await startServer(t);
  await api.create('/api/v1/namespaces', { metadata: { name: 'default' } });
  let made = 0;
  /** Grants in the whole cluster, or with a RoleBinding in `namespace`. */
  async function allow(user: UserInfo, part: string, rule: object, namespace?: string) {
    const metadata = { name: `role-${made++}` };
    const rules = [
      { apiGroups: ['resource.k8s.io'], resources: [`resourceclaims/${part}`], ...rule },
    ];
    await api.create(`${RBAC}/clusterroles`, { metadata, rules });
    const bindings = namespace ? `namespaces/${namespace}/rolebindings` : 'clusterrolebindings';
    await api.create(`${RBAC}/${bindings}`, {
      metadata,
      roleRef: { kind: 'ClusterRole', ...metadata },
      subjects: [{ kind: 'User', name: user.name }],
    });
  }
  /** A service account, or the user `name`, that may write the status. */
  async function writer(name?: string): Promise<UserInfo> {
    const account = userOf(serviceAccountIdentity('default', `writer-${made++}`));
    const user = name === undefined ? account : { name, groups: [] };
    await allow(user, 'status', { verbs: ['update', 'patch'] });
    return user;
  }
  /** Changes the status of a new claim. Returns `ok`, or the code and causes of the refusal. */
  async function change(
    user: UserInfo,
    [before, status]: readonly [object, object],
    how: keyof typeof METHODS = 'update',
  ): Promise<string> {
    const requests = [{ name: 'r', exactly: { deviceClassName: 'c' } }];
    const metadata = { name: `claim-${made++}` };
    const claim = { ...TYPE, metadata, spec: { devices: { requests } } };
    const path = `${CLAIMS}/${metadata.name}/status`;
    await api.create(CLAIMS, claim);
    const prepared = await api.ask(path, { method: 'PUT', body: { ...claim, status: before } });
    if (prepared.code !== 200) throw new Error(prepared.text);
    const [method, type, query] = METHODS[how];
    const extras = Object.entries(user.extra ?? {}).map(([key, values]) => [
      `impersonate-extra-${encodeURIComponent(key)}`,
      values,
    ]);
    const { code, body } = await api.ask(path + query, {
      method,
      body: { ...claim, status },
      headers: {
        'content-type': type,
        'impersonate-user': user.name,
        ...Object.fromEntries(extras),
      },
    });
    if (code === 200) return 'ok';
    const causes: { field: string; message: string }[] = body.details?.causes ?? [];
    return [code, ...causes.map(({ field, message }) => `${field}: ${message}`)].join('\n');
  }
  return { allow, writer, change };
}

const ALLOCATE = [{}, { allocation }] as const;
const RESERVE = [{ allocation }, { allocation, reservedFor: [CONSUMER] }] as const;
const DEALLOCATE = [{ allocation, devices: [report(GPU)] }, {}] as const;
const REPORT = [{ allocation }, { allocation, devices: [report(GPU)] }] as const;

t.test('claim status: allocation and consumers need binding in the whole cluster', async (t) => {
  const { allow, writer, change } = await start(t);
  const user = await writer('ann');
  await allow(user, 'binding', { verbs: ['*'] }, 'default');
  for (const step of [ALLOCATE, RESERVE, DEALLOCATE]) {
    t.equal(
      await change(user, step),
      '422\nstatus.allocation: Forbidden: changing status.allocation or status.reservedFor requires resource="resourceclaims/binding", verb="update" permission: resourceclaims.resource.k8s.io is forbidden: User "ann" cannot update resource "resourceclaims/binding" in API group "resource.k8s.io" at the cluster scope',
    );
  }
  t.equal(await change(user, [{ allocation }, { allocation, reservedFor: [] }]), 'ok');
  const respelled = { allocation, reservedFor: [{ ...CONSUMER, apiGroup: '' }] };
  t.equal(await change(user, [RESERVE[1], respelled]), 'ok');
  await allow(user, 'binding', { verbs: ['update'] });
  for (const step of [ALLOCATE, RESERVE, DEALLOCATE]) t.equal(await change(user, step), 'ok');
  t.match(await change(user, REPORT), /^422\nstatus.devices: /);
  for (const how of ['patch', 'apply'] as const) {
    t.match(await change(user, ALLOCATE, how), /^422\n.* cannot patch resource/);
  }
  await allow(user, 'binding', { verbs: ['patch'] });
  for (const how of ['patch', 'apply'] as const) t.equal(await change(user, ALLOCATE, how), 'ok');
});

t.test('claim status: the built-in scheduler and claim controller may bind', async (t) => {
  const { change } = await start(t);
  for (const account of ['system:kube-scheduler', 'resource-claim-controller']) {
    const user = userOf(identityOf(account));
    for (const step of [ALLOCATE, RESERVE, DEALLOCATE]) t.equal(await change(user, step), 'ok');
    t.equal(await change(user, RESERVE, 'patch'), 'ok');
  }
});

t.test('claim status: each driver whose entries change needs a permission', async (t) => {
  const { allow, writer, change } = await start(t);
  const user = await writer('ann');
  const rule = { verbs: ['arbitrary-node:update'], resourceNames: [GPU] };
  await allow(user, 'driver', rule, 'default');
  const reports = (before: object[], after: object[]) =>
    change(user, [
      { allocation, devices: before },
      { allocation, devices: after },
    ]);
  t.equal(await reports([report(NIC), report(GPU)], [report(GPU, 2), report(NIC)]), 'ok');
  const refused =
    '422\nstatus.devices: Forbidden: changing status.devices requires resource="resourceclaims/driver", verb="[arbitrary-node:update]" permission: resourceclaims.resource.k8s.io "nic.example.com" is forbidden: User "ann" cannot arbitrary-node:update resource "resourceclaims/driver" in API group "resource.k8s.io" in the namespace "default"';
  t.equal(await reports([], [report(GPU), report(NIC)]), refused, 'added');
  t.equal(await reports([report(NIC)], [report(NIC, 2)]), refused, 'changed');
  t.equal(await reports([report(NIC)], []), refused, 'removed');
  t.match(await change(user, REPORT, 'apply'), /cannot arbitrary-node:patch/);
  await allow(user, 'driver', { verbs: ['arbitrary-node:patch'] });
  t.equal(await change(user, REPORT, 'apply'), 'ok');
  t.equal(await change(user, REPORT, 'patch'), 'ok');
});

t.test("claim status: associated-node is for an account on the claim's only node", async (t) => {
  const { allow, writer, change } = await start(t);
  const [account, central, person] = [await writer(), await writer(), await writer('ann')];
  t.match(
    await change(onNodes(account, 'a'), REPORT),
    /verb="\[associated-node:update arbitrary-node:update\]" .* cannot associated-node:update/,
  );
  for (const user of [account, person]) {
    await allow(user, 'driver', { verbs: ['associated-node:update'] });
  }
  await allow(central, 'driver', { verbs: ['arbitrary-node:update'] });
  for (const user of [account, central]) t.equal(await change(onNodes(user, 'a'), REPORT), 'ok');
  const strangers = [account, onNodes(account, 'b'), onNodes(account, 'a', 'b')];
  for (const user of [...strangers, onNodes(person, 'a')]) {
    t.match(await change(user, REPORT), /cannot arbitrary-node:update/);
  }
  const label = { key: 'rack', operator: 'Exists' };
  for (const allocation of [
    allocationOn(),
    allocationOn({ matchFields: [BY_NAME] }, { matchExpressions: [label] }),
    allocationOn({ matchFields: [BY_NAME], matchExpressions: [label] }),
    allocationOn({ matchFields: [{ ...BY_NAME, operator: 'NotIn' }] }),
  ]) {
    const step = [{ allocation }, { allocation, devices: [report(GPU)] }] as const;
    t.match(await change(onNodes(account, 'a'), step), /cannot arbitrary-node:update/);
  }
});
