/** The audit policy: how it is read, and which of its rules a request meets. */

import t from 'tap';
import { readAuditPolicy } from '../../../src/api/audit/policy.ts';
import { type AuditedRequest, recordingOf } from '../../../src/api/audit/rules.ts';

const HEAD = 'apiVersion: audit.k8s.io/v1\nkind: Policy\n';
const policyOf = (rules: string, more = '') => readAuditPolicy(`${HEAD}${more}rules:\n${rules}`);

const ann = { name: 'ann', groups: ['dev', 'system:authenticated'] };
/** `get /core/pods/log default/web`, or `get /healthz`. */
function request(text: string): AuditedRequest {
  const [verb = '', what = '', where = ''] = text.split(' ');
  if (!what.startsWith('@')) return { user: ann, verb, path: what };
  const [group = '', resource = '', subresource = ''] = what.slice(1).split('/');
  const [namespace = '', name = ''] = where.split('/');
  return {
    user: ann,
    verb,
    group,
    resource,
    subresource,
    namespace,
    name,
  } as AuditedRequest;
}

t.test('audit policy: the first matching rule decides, and the default is None', async (t) => {
  const policy = policyOf(`
- {level: None, users: ['system:kube-proxy'], verbs: [watch]}
- {level: None, nonResourceURLs: ['/healthz*', /version]}
- {level: None, userGroups: ['system:nodes']}
- level: Request
  resources: [{group: '', resources: [configmaps], resourceNames: [controller-leader]}]
  namespaces: [kube-system]
- level: Metadata
  resources: [{group: '', resources: [secrets, 'pods/*', '*/status']}, {group: batch}]
- {level: RequestResponse, verbs: [delete]}
- {level: Metadata, namespaces: ['']}
`);
  const cases: [request: string, level: string][] = [
    ['get /healthz', 'None'],
    ['get /healthz/ping', 'None'],
    ['get /version', 'None'],
    ['get /versions', 'None'],
    ['get @/secrets default/a', 'Metadata'],
    ['list @/pods default/', 'Metadata'],
    ['list @/services default/', 'None'],
    ['get @/pods/log default/a', 'Metadata'],
    ['update @/nodes/status /a', 'Metadata'],
    ['update @apps/deployments/status default/a', 'None'],
    ['get @batch/jobs default/a', 'Metadata'],
    ['update @/configmaps kube-system/controller-leader', 'Request'],
    ['update @/configmaps kube-system/other', 'None'],
    ['update @/configmaps default/controller-leader', 'None'],
    ['delete @/configmaps default/a', 'RequestResponse'],
    ['get @/nodes /a', 'Metadata'],
    ['delete /something', 'RequestResponse'],
  ];
  for (const [text, level] of cases) {
    t.equal(recordingOf(policy, request(text)).level, level, text);
  }
  const nobody = { verb: 'delete', path: '/x' } as AuditedRequest;
  t.equal(recordingOf(policy, nobody).level, 'RequestResponse', 'also without a user');
  const proxy = {
    ...request('watch @/services /'),
    user: { name: 'system:kube-proxy', groups: [] },
  };
  t.equal(recordingOf(policy, proxy).level, 'None');
});

t.test('audit policy: rules and policy omit stages and managedFields', async (t) => {
  const policy = policyOf(
    `
- {level: Metadata, verbs: [get], omitStages: [ResponseStarted], omitManagedFields: false}
- {level: Metadata}
`,
    'omitStages: [RequestReceived]\nomitManagedFields: true\n',
  );
  const get = recordingOf(policy, request('get @/pods default/a'));
  t.same([...get.omitStages].sort(), ['RequestReceived', 'ResponseStarted']);
  t.equal(get.omitManagedFields, false);
  const list = recordingOf(policy, request('list @/pods default/'));
  t.same([...list.omitStages], ['RequestReceived']);
  t.equal(list.omitManagedFields, true);
});

t.test('audit policy: the group * stands for every group', async (t) => {
  const policy = policyOf("\n- {level: Request, resources: [{group: '*', resources: [pods]}]}");
  t.equal(recordingOf(policy, request('get @/pods default/a')).level, 'Request');
});

t.test('audit policy: all invalid fields are named', async (t) => {
  const told = (text: string) => {
    try {
      readAuditPolicy(text);
      return 'nothing';
    } catch (error) {
      t.match(error, { code: 'config-invalid' });
      return (error as Error).message;
    }
  };
  t.match(told('{'), /line 1: invalid YAML/);
  t.match(told('kind: Pod'), /expected a Policy of apiVersion audit\.k8s\.io\/v1; rules: at least/);
  const message = told(`${HEAD}
omitStages: [Later]
rules:
- {level: Some, user: [ann]}
- {level: None, nonResourceURLs: [healthz], namespaces: [a]}
- {level: None, resources: [{group: apps/v1, resourceNames: [x]}]}
`);
  for (const part of [
    /omitStages: there is no Later, only RequestReceived, ResponseStarted/,
    /rules\[0\]\.level: expected one of None, Metadata, Request, RequestResponse/,
    /rules\[1\]\.nonResourceURLs: cannot apply to resources and to other paths at once/,
    /rules\[1\]\.nonResourceURLs\[0\]: must begin with a slash/,
    /rules\[2\]\.resources\[0\]\.group: expected the name of an API group, without its version/,
    /rules\[2\]\.resources\[0\]\.resourceNames: needs resources beside it/,
  ]) {
    t.match(message, part);
  }
});
