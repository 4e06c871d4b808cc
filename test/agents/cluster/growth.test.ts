/** The work for one more object does not depend on how many there are: counted in objects that controllers look at. */

import t, { type Test } from 'tap';
import type { KindMap, KindName } from '../../../src/client/types.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { countingClient } from './counting-client.ts';
import { deployment, service } from './objects.ts';
import { TestCluster } from './support.ts';

// A dozen clusters one after the other take their time on a busy machine.
t.setTimeout(180_000);

const FEW = 8;
const MANY = 32;
/** Of the work for one object among few: room for what is done for the first one only. */
const GROWTH_MAX = 1.3;

type Case = {
  readonly agents: readonly string[];
  /** The objects that the controllers create, one for each. */
  readonly makes: KindName;
  readonly make: (name: string) => readonly KubeObject[];
};

const { template, selector } = deployment('x').spec;
const podSpec = { ...template.spec, restartPolicy: 'Never' };

/** Labels of its own beside one that all share, as charts set them. */
const labelsOf = (name: string) => ({ chart: 'preview-environment', release: name });

function workload(apiVersion: string, kind: string, spec: (name: string) => object) {
  return (name: string): readonly KubeObject[] => {
    const metadata = { name, namespace: 'default', labels: labelsOf(name) };
    const common = {
      selector: { ...selector, matchLabels: labelsOf(name) },
      template: { ...template, metadata: { labels: labelsOf(name) } },
    };
    return [{ apiVersion, kind, metadata, spec: { ...common, ...spec(name) } } as KubeObject];
  };
}

const deployments = workload('apps/v1', 'Deployment', () => ({ replicas: 0 }));
const budgets = workload('policy/v1', 'PodDisruptionBudget', () => ({
  template: undefined,
  minAvailable: '50%',
}));
const jobs = {
  selector: undefined,
  template: { ...template, spec: podSpec },
};

const CASES: Readonly<Record<string, Case>> = {
  Deployments: { agents: ['deployment', 'replicaset'], makes: 'ReplicaSet', make: deployments },
  'Deployments with pods and budgets': {
    agents: ['deployment', 'replicaset', 'disruption'],
    makes: 'Pod',
    make: (name) => [
      ...budgets(name),
      ...workload('apps/v1', 'Deployment', () => ({ replicas: 1 }))(name),
    ],
  },
  ReplicationControllers: {
    agents: ['replicationcontroller'],
    makes: 'Pod',
    make: workload('v1', 'ReplicationController', (name) => ({
      replicas: 1,
      selector: labelsOf(name),
    })),
  },
  StatefulSets: {
    agents: ['statefulset'],
    makes: 'PersistentVolumeClaim',
    make: workload('apps/v1', 'StatefulSet', (name) => ({
      serviceName: name,
      replicas: 1,
      volumeClaimTemplates: [
        {
          metadata: { name: 'data' },
          spec: {
            accessModes: ['ReadWriteOnce'],
            resources: { requests: { storage: '1Gi' } },
          },
        },
      ],
    })),
  },
  DaemonSets: {
    agents: ['daemonset'],
    makes: 'ControllerRevision',
    make: workload('apps/v1', 'DaemonSet', () => ({})),
  },
  Jobs: { agents: ['job'], makes: 'Pod', make: workload('batch/v1', 'Job', () => jobs) },
  CronJobs: {
    agents: ['cronjob'],
    makes: 'Job',
    make: workload('batch/v1', 'CronJob', () => ({
      selector: undefined,
      template: undefined,
      schedule: '* * * * *',
      jobTemplate: { spec: { template: jobs.template } },
    })),
  },
  Services: {
    agents: ['deployment', 'replicaset', 'endpoints', 'endpoint-slices', 'endpoint-mirroring'],
    makes: 'EndpointSlice',
    make: (name) => [
      ...workload('apps/v1', 'Deployment', () => ({ replicas: 1 }))(name),
      service(name, name, { selector: labelsOf(name) }),
    ],
  },
};

/** Objects looked at for each of `count` equal ones. */
async function lookedAt({ agents, makes, make }: Case, count: number): Promise<number> {
  const cluster = await TestCluster.start();
  const { client, looked } = countingClient(cluster.client);
  cluster.clientOfAgents = client;
  await cluster.lead(...agents);
  for (let index = 0; index < count; index++) await cluster.apply(make(`one-${index}`));
  // Time for CronJobs to come due.
  await cluster.pass(100);
  cluster.clock.advance(60_000);
  await cluster.until(`${count} ${makes}`, () => cluster.list(makes, 'default').length >= count);
  await cluster.pass(100);
  const made = cluster.list(makes, 'default').length;
  await cluster.stop();
  if (made !== count) throw new Error(`${made} ${makes} instead of ${count}`);
  return looked() / count;
}

for (const [name, one] of Object.entries(CASES)) {
  t.test(`growth: the cost of ${name} does not depend on their number`, async (t) => {
    const few = await lookedAt(one, FEW);
    const many = await lookedAt(one, MANY);
    t.ok(few > 0, 'the agents are at work');
    t.ok(many <= few * GROWTH_MAX, `${many} objects instead of ${few}`);
  });
}

/** Questions that the garbage collector asks the caches to collect one dependent of a deleted owner. */
async function askedForOne(t: Test, definitions: number): Promise<number> {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  for (let index = 0; index < definitions; index++) {
    await cluster.client.create('CustomResourceDefinition', definition(`kind${index}s`));
  }
  const { client, asked } = countingClient(cluster.client);
  cluster.clientOfAgents = client;
  await cluster.lead('garbage-collector');
  const common = { namespace: 'default' };
  const owner = await cluster.client.create('ConfigMap', {
    metadata: { ...common, name: 'owner' },
  });
  const { name, uid = '' } = owner.metadata;
  const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name, uid }];
  const metadata = { ...common, name: 'owned', ownerReferences };
  await cluster.client.create('ConfigMap', { metadata });
  await cluster.pass(100);
  const before = asked();
  await cluster.client.delete('ConfigMap', { ...common, name });
  await cluster.until('collected', () => cluster.list('ConfigMap').length === 0);
  return asked() - before;
}

function definition(plural: string): KindMap['CustomResourceDefinition'] {
  const group = 'example.com';
  const schema = { openAPIV3Schema: { type: 'object' } };
  return {
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      scope: 'Namespaced',
      names: { plural, kind: plural },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  };
}

t.test('growth: the cost of a deletion does not depend on the number of definitions', async (t) => {
  const few = await askedForOne(t, 1);
  t.ok(few > 0, 'the collector is at work');
  t.equal(await askedForOne(t, 40), few);
});
