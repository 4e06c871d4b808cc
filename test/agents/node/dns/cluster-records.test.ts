import t from 'tap';
import { ClusterRecords } from '../../../../agents/node/dns/cluster-records.ts';
import { RecordFiles } from '../../../../agents/node/dns/record-files.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { service, slice } from './objects.ts';

function start(informers = new FakeInformers(), isWorker = false) {
  const reported: string[] = [];
  const files = new RecordFiles('cluster.local');
  const records = new ClusterRecords(
    { client: informers.client, reportTooLarge: ({ metadata }) => reported.push(metadata.name) },
    { domain: 'cluster.local', nodeName: 'node1', weightMax: 100, isWorker },
  );
  records.watch(() => {});
  const put = (object: KubeObject, namespace = 'default') =>
    informers.put(object.kind ?? '', { ...object, metadata: { ...object.metadata, namespace } });
  const putHeadless = (name: string, length: number, namespace?: string) => {
    const addresses = Array.from({ length }, (_, n) => `10.0.0.${n}`);
    for (const object of [service(name, ['None']), slice(name, addresses)]) put(object, namespace);
  };
  const text = () => {
    atOnce(records.flush(files));
    return [...atOnce(files.render()).values()].join('');
  };
  const names = () => [...new Set(text().match(/\w+\.\w+(?=\.svc)/g))].sort().join();
  return { informers, reported, put, putHeadless, text, names };
}

t.test('dns records: a namespace beyond its limit loses its largest Services', async (t) => {
  const { informers, reported, putHeadless, names } = start();
  putHeadless('large', 12);
  putHeadless('large', 12, 'other');
  t.equal(names(), 'large.default,large.other');
  putHeadless('small', 8);
  t.equal(names(), 'large.other,small.default');
  putHeadless('large', 13);
  t.equal(names(), 'large.other,small.default');
  t.equal(start(informers).names(), names(), 'a restart chooses the same');
  t.strictSame(reported, ['large']);
  informers.remove(service('small', ['None']));
  t.equal(names(), 'large.default,large.other');
});

t.test('dns records: a Service beyond the limit keeps the name of its cluster IP', async (t) => {
  const { put, text } = start();
  const ports = Array.from({ length: 60 }, (_, n) => ({ port: n + 1 }));
  put(service('web', ['10.96.0.5'], { ports }));
  t.match(text(), 'A 10.96.0.5');
  t.notMatch(text(), 'SRV');
});

t.test('dns records: a worker takes the names of other pods from EndpointSlices', async (t) => {
  const { informers, put, text, reported } = start(undefined, true);
  const putPods = (...namespaces: string[]) => {
    const endpoints = namespaces.map((namespace, n) => ({
      addresses: [`10.0.0.${n}`],
      conditions: { ready: false },
      targetRef: { kind: 'Pod', namespace, name: `web-${n}` },
    }));
    const changed = { ...slice('web', []), endpoints: [...endpoints, { addresses: ['10.9.9.9'] }] };
    put(changed);
  };
  const records = () => text().match(/[^"]*\.pod\.cluster\.local\. [^"]*/g);
  put(service('web', ['10.96.0.5']));
  putPods('default', 'other');
  t.strictSame(records(), ['10-0-0-0.default.pod.cluster.local. 5 A 10.0.0.0']);
  t.notMatch(start(informers).text(), '10-0-0-0', 'a replica has the pods themselves');
  putPods();
  t.equal(records(), null);
  putPods(...Array(100).fill('default'));
  t.equal(records()?.length, 10, 'they have a limit');
  t.strictSame(reported, [], 'and do not count for that of the Services');
  putPods('default');
  t.equal(records()?.length, 1);
});
