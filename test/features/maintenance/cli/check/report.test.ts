import t from 'tap';
import { failure } from '../../../../../src/api/status.ts';
import { type ApiRequest, createApiClient } from '../../../../../src/cli/api/client.ts';
import {
  AnswerTooLargeError,
  KubectlError,
  UnknownPathError,
} from '../../../../../src/cli/api/kubectl.ts';
import {
  describeReport,
  reportAsJson,
} from '../../../../../src/features/maintenance/cli/check/describe-report.ts';
import { readLists } from '../../../../../src/features/maintenance/cli/check/read-lists.ts';
import { machinesOf } from '../../../../../src/features/maintenance/cli/check/releases.ts';
import { listsFor, NOTES } from '../../../../../src/features/maintenance/cli/check/report.ts';
import { type Given, object, REPLICA, reportOn } from './clusters.ts';

const running = (...releases: string[]): Given => ({
  machines: releases.map((release, at) => ({ ...REPLICA, name: `node${at + 1}`, release })),
});
const releasesIn = (given: Given) => [...new Set(reportOn(given).byHand.map(({ from }) => from))];

/** A client whose server answers with `answer`, and the requests that the server got. */
function serve(answer: (request: ApiRequest) => object) {
  const requests: ApiRequest[] = [];
  const api = createApiClient(async <T>(request: ApiRequest) => {
    requests.push(request);
    const body = { apiVersion: 'v1', kind: 'PodList', items: [], ...answer(request) };
    return { body: body as T, warnings: [] };
  });
  return { api, requests };
}

t.test('upgrade check: a machine of 0.4.0 is recognized, although it reports 0.3.0', async (t) => {
  const member = (node: string, role: string, max?: number) => ({
    node,
    role,
    version: '0.3.0',
    levels: max && { min: 1, max },
  });
  const status = {
    node: 'node1',
    version: '0.5.0',
    level: 3,
    members: [
      member('node10', 'worker'),
      { node: 'node1', role: 'voter' },
      member('node2', 'voter', 3),
      member('node3', 'learner', 4),
      { node: 'node4', role: 'voter' },
    ],
    witnesses: [{ node: 'cloud', version: '0.3.0' }],
  };
  t.strictSame(machinesOf(status as unknown as Parameters<typeof machinesOf>[0]), [
    { name: 'cloud', role: 'witness', release: '0.4.0' },
    { name: 'node1', role: 'replica', release: '0.5.0' },
    { name: 'node2', role: 'replica', release: '0.3.0' },
    { name: 'node3', role: 'replica', release: '0.4.0' },
    { name: 'node4', role: 'replica' },
    { name: 'node10', role: 'worker', release: '0.4.0' },
  ]);
});

t.test('upgrade check: the notes begin with the oldest release in the cluster', async (t) => {
  t.strictSame(releasesIn(running('0.6.0', '0.5.1')), ['0.5.0']);
  t.strictSame(releasesIn(running('0.5.0', '0.3.0')), ['0.3.0', '0.4.0', '0.5.0']);
  t.strictSame(releasesIn(running('0.6.0', '0.10.0')), []);
  t.match(describeReport(reportOn(running('0.6.0'))), 'No machine runs an older release');
});

t.test('upgrade check: an unknown release counts as old, and as incomplete', async (t) => {
  const down = { name: 'node2', role: 'replica' } as const;
  const given = { machines: [{ ...REPLICA, release: '0.6.0' }, down] };
  t.strictSame(releasesIn(given), ['0.4.0', '0.5.0']);
  t.strictSame(reportOn(given).unread, ['the release of node2']);
  t.match(describeReport(reportOn(given)), 'Unknown release: node2');
});

t.test('upgrade check: no note whose objects were not read is reported as fine', async (t) => {
  for (const list of listsFor(NOTES)) {
    const report = reportOn({ failures: { [list]: 'it is forbidden' } });
    const needing = NOTES.filter((note) => listsFor([note]).includes(list)).map(({ id }) => id);
    const byHand = report.byHand.map(({ id }) => id);
    t.strictSame([needing.filter((id) => !byHand.includes(id)), report.unread], [[], [list]], list);
  }
  const text = describeReport(reportOn({ failures: { statefulsets: 'it is forbidden' } }));
  t.match(text, /because it is forbidden:\n {2}- /);
  t.match(text, 'The check is incomplete. It could not read: statefulsets.');
});

t.test('upgrade check: a note whose check could not run keeps its part by hand', async (t) => {
  const report = reportOn({ manifests: [{}], failures: { configmaps: 'it is forbidden' } });
  t.match(
    report.byHand.filter(({ id }) => id === 'flux-annotations'),
    [{ reason: 'it is forbidden' }, { text: /Argo CD's annotations/ }],
  );
});

t.test('upgrade check: a note shows only its first objects, with harmless names', async (t) => {
  const rules = [{ apiGroups: [''], resources: ['pods/exec'], verbs: ['get'] }];
  const clusterroles = Array.from({ length: 150 }, (_, at) =>
    object('ClusterRole', `\u001b[2J${at}`, { rules }),
  );
  const report = reportOn({ clusterroles });
  t.match(report.applies, [{ id: 'session-verb', found: { length: 100 }, foundCount: 150 }]);
  t.match(describeReport(report), 'ClusterRole \\u001b[2J9\n    and 140 more\n  To do:');
});

t.test('upgrade check: the JSON has no control character of a name', async (t) => {
  const rules = [{ apiGroups: [''], resources: ['pods/exec'], verbs: ['get'] }];
  const report = reportOn({ clusterroles: [object('ClusterRole', '\u009b2J\u202e', { rules })] });
  t.notMatch(reportAsJson(report), /[\u009b\u202e]/);
  t.strictSame(JSON.parse(reportAsJson(report)), report);
});

t.test('upgrade check: each list is read once and in pages, and no Secret is', async (t) => {
  const { api, requests } = serve(({ path, query }) => {
    if (path !== '/api/v1/pods') return {};
    return { items: [{ metadata: {} }], metadata: query?.['continue'] ? {} : { continue: 'next' } };
  });
  const names = listsFor(NOTES);
  const { lists } = await readLists(api, names);
  t.equal(lists.pods?.length, 2);
  t.equal(requests.length, names.length + 1);
  const isPagedRead = ({ method, path, query }: ApiRequest) =>
    method === 'GET' && (query?.['limit'] !== undefined || path.endsWith('?limit=1'));
  t.ok(requests.every(isPagedRead));
  t.notOk(requests.some(({ path }) => path.includes('secrets')));
});

t.test('upgrade check: only a kind that is optional may be missing', async (t) => {
  const { api } = serve(({ path }) => {
    throw path.includes('sites') ? failure(403, 'Forbidden', 'no') : new UnknownPathError();
  });
  const { lists, failures } = await readLists(api, ['gitrepositories', 'sites', 'pods']);
  t.strictSame(lists, { gitrepositories: [] });
  t.equal(failures.get('sites'), 'you may not list the objects');
  t.match(failures.get('pods'), 'could not be read');
});

t.test('upgrade check: a server that does not answer is not asked for every list', async (t) => {
  const { api, requests } = serve(() => {
    throw new KubectlError('connection refused');
  });
  const names = listsFor(NOTES);
  const { failures } = await readLists(api, names);
  t.equal(failures.size, names.length);
  t.equal(requests.length, 3);
});

t.test('upgrade check: large objects are read in smaller pages, without their data', async (t) => {
  const { api, requests } = serve(({ path, query = {} }) => {
    if (path.endsWith('/nodes') || Number(query['limit']) > 20) throw new AnswerTooLargeError('');
    const items = [{ metadata: { name: 'big', managedFields: [] }, data: {}, binaryData: {} }];
    return { kind: 'List', items, metadata: query['continue'] ? {} : { continue: 'next' } };
  });
  const { lists, failures } = await readLists(api, [
    'nodes',
    'configmaps',
    'pods',
    'jobs',
    'roles',
  ]);
  t.strictSame([...failures.keys()], ['nodes'], 'a list that never fits stops no other list');
  const map = { apiVersion: 'v1', kind: '', metadata: { name: 'big', managedFields: [] } };
  t.strictSame(lists.configmaps, [map, map]);
  t.strictSame(lists.pods?.[0]?.metadata, { name: 'big' });
  const limits = requests.flatMap(({ path, query }) =>
    path.endsWith('/configmaps') ? [query?.['limit']] : [],
  );
  t.strictSame(limits, ['500', '100', '20', '20']);
});
