/** An authorization webhook before RBAC, with `failurePolicy: NoOpinion`, that is busy or down. */

import t, { type Test } from 'tap';
import type { AdmissionRequest } from '../../../src/api/admission/types.ts';
import { decide } from '../../../src/api/auth/authorizer.ts';
import { Inquiry } from '../../../src/api/auth/inquiry.ts';
import { authorizeKubeletRequest } from '../../../src/api/kubelet/permissions.ts';
import { requireRights } from '../../../src/features/chaos/api/guards.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { certificateRequest } from '../../support/certificate-request.ts';
import {
  chainOf,
  filesOf,
  type Respond,
  startCompany,
  startWebhook,
  webhookEntry,
} from './company.ts';

const API = '/api/v1/namespaces/default';
const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const user = { name: 'ann', groups: [] };
const DOWN: Respond = () => 403;

const reading = (resource: string, name: string) => ({
  user,
  verb: 'get',
  group: '',
  resource,
  subresource: '',
  namespace: 'default',
  name,
});
const pods = (length: number) => Array.from({ length }, (_, at) => reading('pods', `p${at}`));

/** RBAC lets ann get pods. */
async function start(t: Test, responds: readonly Respond[], timeout = '30s') {
  const hooks = await Promise.all(responds.map((respond) => startWebhook(t, respond)));
  const entries = hooks.map(({ path }, at) =>
    webhookEntry(`hook${at}`, path, { failurePolicy: 'NoOpinion', timeout }),
  );
  const write = await filesOf(t);
  const api = await startCompany(
    t,
    { authorizationConfig: await write('chain', chainOf('Node', ...entries, 'RBAC')) },
    { verbs: { enableAdmissionPlugins: ['OwnerReferencesPermissionEnforcement'] } },
  );
  async function allow(name: string, verbs: string[], resources: string[]) {
    const rules = [{ apiGroups: ['*'], resources, verbs }];
    await api.create(`${RBAC}/clusterroles`, { metadata: { name }, rules });
    await api.grant(name, { kind: 'User', name: 'ann' });
  }
  await allow('reader', ['get'], ['pods']);
  function inquire(questions: ReturnType<typeof pods>) {
    const inquiry = new Inquiry(api.authorizer, systemClock);
    return inquiry.settle(() => questions.map((asked) => inquiry.authorize(asked).allowed));
  }
  const decideAll = (questions: ReturnType<typeof pods>) =>
    Promise.all(questions.map((asked) => decide(api.authorizer, asked)));
  return { api, hooks, allow, inquire, decideAll };
}

t.test('webhook failures: too many requests do not get past a webhook', async (t) => {
  const { decideAll } = await start(t, [() => ({ denied: true })]);
  const decisions = await decideAll(pods(129));
  t.equal(decisions.filter(({ allowed }) => allowed).length, 0);
  t.match(decisions.at(-1), { error: /too many requests wait/ });
});

t.test('webhook failures: nor do those whose time runs out in its queue', async (t) => {
  const hanging = new Promise<never>(() => {});
  const { decideAll } = await start(
    t,
    [({ resourceAttributes: { name } }) => (name === 'p0' ? { denied: true } : hanging)],
    '6s',
  );
  const queued = async (questions: ReturnType<typeof pods>) =>
    (await decideAll(questions)).slice(32).map(({ allowed }) => allowed);
  t.same(await queued(pods(34)), [false, false], 'while it answers others');
  t.same(await queued(pods(35).slice(1)), [true, true], 'one that answers nobody has failed');
});

t.test('webhook failures: later authorizers decide each question of an inquiry', async (t) => {
  const second: Respond = ({ resourceAttributes: { name } }) => ({ denied: name === 'p19' });
  const { hooks, inquire } = await start(t, [DOWN, second]);
  const allowed = await inquire([reading('secrets', 's'), ...pods(20)]);
  t.same(allowed, [false, ...Array(19).fill(true), false]);
  t.equal(hooks[0]?.reviews.length, 8, 'the webhook that is down is waited for once');
});

t.test('webhook failures: one failed question takes no other past the webhook', async (t) => {
  const { inquire } = await start(t, [
    ({ resourceAttributes: { name } }) => (name === 'p0' ? 500 : { denied: true }),
  ]);
  t.same(await inquire(pods(20)), [true, ...Array(19).fill(false)]);
});

t.test('webhook failures: a permission that admission cannot check gives 503', async (t) => {
  const { api, hooks, allow } = await start(t, [DOWN]);
  await api.createNamespace();
  const written = ['roles', 'rolebindings', 'configmaps', 'certificatesigningrequests/status'];
  await allow('writer', ['create', 'patch'], written);
  await allow('deleter', ['delete'], ['configmaps']);
  const as = await api.user('ann');
  const node = await api.user('system:node:n1', ['system:nodes']);
  const post = async (path: string, body: object, who = as) =>
    (await api.ask(path, { as: who, method: 'POST', body })).code;
  const codeOf = (check: Promise<void>) => check.catch(({ status }) => status.code);

  const requests = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
  const metadata = { name: 'a' };
  const request = await certificateRequest({ name: 'ann' });
  const signed = { request, signerName: 'example.com/a', usages: ['client auth'] };
  await api.create(requests, { metadata, spec: signed });
  const spec = { nodeName: 'n1', containers: [{ name: 'a', image: 'a' }] };
  const { uid } = (await api.create(`${API}/pods`, { metadata, spec })).body.metadata;
  const pod = { apiVersion: 'v1', kind: 'Pod', name: 'a', uid };
  const ownedBy = (owner: object) => ({ metadata: { ...metadata, ownerReferences: [owner] } });
  const rules = [{ apiGroups: [''], resources: ['secrets'], verbs: ['get'] }];
  await api.create(`${RBAC}/clusterroles`, { metadata, rules });
  const sign = {
    as,
    method: 'PATCH',
    body: { status: { conditions: [{ type: 'Failed', status: 'True', reason: 'x' }] } },
    headers: { 'Content-Type': 'application/merge-patch+json' },
  };
  // The creator of an object may choose its owners, so only an update needs the right to delete.
  await api.create(`${RBAC}/namespaces/default/roles`, { metadata: { name: 'owned' } });
  const adopt = { ...sign, body: { metadata: { ownerReferences: [pod] } } };
  const experiment = {
    context: { user },
    verbs: { permissions: { authorizer: api.authorizer } },
    target: { kind: { group: 'chaos-mesh.org', plural: 'podchaos' } },
    object: { metadata },
  } as unknown as AdmissionRequest;
  const right = { verb: 'delete', group: '', resource: 'pods', field: 'spec', why: 'it kills' };
  const kubelet = { user, method: 'GET', root: 'pods', nodeName: 'n1' };

  const outcomes = async () => ({
    sign: (await api.ask(`${requests}/a/status`, sign)).code,
    kubelet: await codeOf(authorizeKubeletRequest(api.authorizer, kubelet)),
    escalate: await post(`${RBAC}/namespaces/default/roles`, { metadata, rules }),
    bind: await post(`${RBAC}/namespaces/default/rolebindings`, {
      metadata,
      roleRef: { kind: 'ClusterRole', name: 'a' },
    }),
    audience: await post(
      `${API}/serviceaccounts/default/token`,
      { spec: { boundObjectRef: pod, audiences: ['vault'] } },
      node,
    ),
    owner: (await api.ask(`${RBAC}/namespaces/default/roles/owned`, adopt)).code,
    finalizers: await post(`${API}/configmaps`, ownedBy({ ...pod, blockOwnerDeletion: true })),
    chaos: await codeOf(requireRights(experiment, [right])),
  });
  const allAre = (codes: object, code: number) =>
    t.same(codes, Object.fromEntries(Object.keys(codes).map((check) => [check, code])));
  allAre(await outcomes(), 503);
  for (const hook of hooks) hook.respond = () => ({ allowed: false });
  allAre(await outcomes(), 403);
});
