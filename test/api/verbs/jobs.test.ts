/** Behaviour of create and delete that is specific to Jobs. */
import t from 'tap';
import { failing, type Loose, parse, setUp } from './harness.ts';

const job = (metadata: object): Loose => ({
  metadata,
  spec: { template: { spec: { restartPolicy: 'Never', containers: [{ name: 'a', image: 'a' }] } } },
});

t.test('jobs: pods are labelled with the generated name', async (t) => {
  const { create } = await setUp();
  const made = await create('batch/jobs', 'default', job({ generateName: 'work-' }));
  t.match(made.metadata.name, /^work-.{5}$/);
  const { uid, name } = made.metadata;
  t.match(made.spec.template.metadata.labels, { 'job-name': name, 'controller-uid': uid });
  t.strictSame(made.spec.selector, { matchLabels: { 'batch.kubernetes.io/controller-uid': uid } });
});

t.test('jobs: pods are orphaned by default', async (t) => {
  const { create, get, verbs, context, target } = await setUp();
  await create('batch/jobs', 'default', job({ name: 'a' }));
  const warnings: string[] = [];
  const where = target('batch/jobs', 'default', 'a');
  parse(await verbs.delete(context({ warnings }), where));
  t.match(warnings, [/^child pods are preserved by default/]);
  t.strictSame((await get('batch/jobs', 'default', 'a')).metadata.finalizers, ['orphan']);
  await create('batch/jobs', 'default', job({ name: 'b' }));
  const other = target('batch/jobs', 'default', 'b');
  await verbs.delete(context(), other, { propagationPolicy: 'Background' });
  t.match(await failing(get('batch/jobs', 'default', 'b')), { code: 404 });
});

t.test('job: a missing name is Invalid', async (t) => {
  const { create } = await setUp();
  const refused = await failing(create('batch/jobs', 'default', job({})));
  t.match(refused, { code: 422, message: /metadata.name: Required value/ });
});
