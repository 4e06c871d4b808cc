/** Objects in a form that release 0.5.0 stored, and that the API would not write today. */

import t from 'tap';
import { encodeObject } from '../../../src/api/objects/encode.ts';
import { keyFor } from '../../../src/api/objects/keys.ts';
import { failing, type Loose, NOW_ISO, parse, setUp } from './harness.ts';

const api = await setUp();

/** Writes `object` to the store as it is. */
async function store(resource: string, object: Loose): Promise<void> {
  const target = api.target(resource, object.metadata.namespace);
  const key = keyFor(target, object.metadata.name);
  const put = { op: 'put', key, ...encodeObject(target.kind, object) } as const;
  await api.store.transact({ checks: [], operations: [put] });
}

t.test('stored: an immutable part may hold a time that decoding corrects', async (t) => {
  const times = ['0001-01-01T00:00:00Z', '', '2021-02-30T00:00:00Z'];
  for (const [at, creationTimestamp] of times.entries()) {
    const name = `set-${at}`;
    const labels = { app: name };
    const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
    const made = await api.create('apps/statefulsets', 'default', {
      metadata: { name },
      spec: {
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { containers: [{ name: 'a', image: 'a' }] } },
        volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
      },
    });
    made.spec.volumeClaimTemplates[0].metadata.creationTimestamp = creationTimestamp;
    await store('apps/statefulsets', made);
    const target = api.target('apps/statefulsets', 'default', name);
    const patch = (spec: object) =>
      api.verbs.patch(api.context(), target, { type: 'merge', body: { spec } });
    t.match(await failing(patch({ serviceName: 'other' })), { code: 422 }, 'it is still immutable');
    t.equal(parse(await patch({ replicas: 2 })).spec.replicas, 2, `with "${creationTimestamp}"`);
  }
});

t.test('stored: a delete frees an Event that waits for the garbage collector', async (t) => {
  for (const finalizer of ['foregroundDeletion', 'orphan']) {
    const involvedObject = { kind: 'Pod', namespace: 'default', name: 'a' };
    const made = await api.create('events', 'default', { metadata: { name: 'a' }, involvedObject });
    const deletion = { deletionTimestamp: NOW_ISO, deletionGracePeriodSeconds: 0 };
    const metadata = { ...made.metadata, ...deletion, finalizers: [finalizer] };
    await store('events', { ...made, metadata });
    const target = api.target('events', 'default', 'a');
    await api.verbs.delete(api.context(), target, { propagationPolicy: 'Background' });
    t.match(await failing(api.get('events', 'default', 'a')), { code: 404 }, finalizer);
  }
});

t.test('stored: a volume whose claimRef is owned as a whole stays bound', async (t) => {
  const claimRef = { namespace: 'default', name: 'a' };
  const spec = {
    capacity: { storage: '1Gi' },
    accessModes: ['ReadWriteOnce'],
    hostPath: { path: '/a' },
  };
  for (const owner of ['one', 'binder']) {
    const apply = async (more: object) => {
      const type = { apiVersion: 'v1', kind: 'PersistentVolume' };
      const body = { ...type, metadata: { name: owner }, spec: { ...spec, ...more } };
      const target = api.target('persistentvolumes', undefined, owner);
      const context = api.context({ fieldManager: 'one' });
      return parse(await api.verbs.patch(context, target, { type: 'apply', body }));
    };
    const made = await apply({});
    const [entry] = made.metadata.managedFields;
    const whole = { 'f:claimRef': {} };
    if (owner === 'one') Object.assign(entry.fieldsV1['f:spec'], whole);
    else {
      const update = { manager: owner, operation: 'Update', fieldsV1: { 'f:spec': whole } };
      made.metadata.managedFields.push({ ...entry, ...update });
    }
    made.spec.claimRef = { ...claimRef, uid: 'bound' };
    await store('persistentvolumes', made);
    t.strictSame((await apply({ claimRef })).spec.claimRef, made.spec.claimRef, owner);
  }
});
