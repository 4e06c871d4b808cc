/** The tasks of `scripts/bench everyday`. Each returns when the server's controllers have done their part. */

import type { ApiClient, Listed } from '../common/api-client.ts';

export type Task = {
  readonly what: string;
  /** How often the task is done in a full and in a quick run. */
  readonly times: { readonly full: number; readonly quick: number };
  /** Does the task once for each name. The names have not been used before. */
  run(client: ApiClient, names: readonly string[]): Promise<void>;
  /** Removes what `run` leaves; not measured. */
  cleanUp?(client: ApiClient): Promise<void>;
};

const CORE = '/api/v1/namespaces/default';
const RBAC = '/apis/rbac.authorization.k8s.io/v1/namespaces/default';
const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const REPLICAS = 3;

export const TASKS: readonly Task[] = [
  { what: 'a namespace', times: { full: 30, quick: 3 }, run: cycleNamespaces },
  { what: 'an application', times: { full: 30, quick: 3 }, run: inTurn(cycleApplication) },
  {
    what: 'a pod that cannot be placed',
    times: { full: 500, quick: 50 },
    run: createPods,
    async cleanUp(client) {
      await client.send('DELETE', `${CORE}/pods`);
      await client.watchUntil(`${CORE}/pods`, isEmpty);
    },
  },
  { what: 'a CRD', times: { full: 10, quick: 2 }, run: inTurn(cycleDefinition) },
];

function inTurn(cycle: (client: ApiClient, name: string) => Promise<void>): Task['run'] {
  return async (client, names) => {
    for (const name of names) await cycle(client, name);
  };
}

/**
 * Deletes all namespaces at once, because kube-controller-manager waits 5 s before each deletion.
 */
async function cycleNamespaces(client: ApiClient, names: readonly string[]): Promise<void> {
  const path = '/api/v1/namespaces';
  for (const name of names) {
    await client.send('POST', path, { metadata: { name } });
    await client.watchUntil(named(`${path}/${name}/serviceaccounts`, 'default'), exists);
    await client.watchUntil(named(`${path}/${name}/configmaps`, 'kube-root-ca.crt'), exists);
  }
  for (const name of names) await client.send('DELETE', `${path}/${name}`);
  await client.watchUntil(
    path,
    (all) => !all.some(({ metadata }) => names.includes(metadata.name)),
  );
}

async function cycleApplication(client: ApiClient, name: string): Promise<void> {
  const objects = Object.entries(applicationOf(name));
  const rollOut = () => client.watchUntil(named(DEPLOYMENTS, name), (all) => all.some(isRolledOut));
  for (const [path, fields] of objects) {
    await client.send('POST', path, { metadata: { name }, ...fields });
  }
  await rollOut();
  await client.send('PATCH', `${CORE}/configmaps/${name}`, { data: { level: 'debug' } });
  await client.send('PATCH', `${DEPLOYMENTS}/${name}`, {
    spec: { template: { spec: podSpec('web:2') } },
  });
  await rollOut();
  for (const [path] of objects.toReversed()) await client.send('DELETE', `${path}/${name}`);
  await client.watchUntil(`${CORE}/pods?labelSelector=app%3D${name}`, isEmpty);
}

/** The seven objects without their metadata, by collection. */
function applicationOf(name: string): Record<string, object> {
  const labels = { app: name };
  return {
    [`${CORE}/serviceaccounts`]: {},
    [`${RBAC}/roles`]: { rules: [{ apiGroups: [''], resources: ['configmaps'], verbs: ['get'] }] },
    [`${RBAC}/rolebindings`]: {
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name },
      subjects: [{ kind: 'ServiceAccount', namespace: 'default', name }],
    },
    [`${CORE}/configmaps`]: { data: { level: 'info' } },
    [`${CORE}/secrets`]: { stringData: { password: name } },
    [`${CORE}/services`]: { spec: { selector: labels, ports: [{ port: 80 }] } },
    [DEPLOYMENTS]: {
      spec: {
        replicas: REPLICAS,
        selector: { matchLabels: labels },
        // No pod ever becomes available.
        strategy: { rollingUpdate: { maxUnavailable: '100%' } },
        template: { metadata: { labels }, spec: { ...podSpec('web:1'), serviceAccountName: name } },
      },
    },
  };
}

async function createPods(client: ApiClient, names: readonly string[]): Promise<void> {
  for (const name of names) {
    await client.send('POST', `${CORE}/pods`, { metadata: { name }, spec: podSpec('web:1') });
  }
  const isRefused = (pod: Listed) => hasCondition(pod, 'PodScheduled', 'False');
  await client.watchUntil(`${CORE}/pods`, (all) => all.filter(isRefused).length === names.length);
}

async function cycleDefinition(client: ApiClient, prefix: string): Promise<void> {
  const group = `${prefix}.example.com`;
  const name = `widgets.${group}`;
  const spec = { type: 'object', properties: { size: { type: 'integer', minimum: 1 } } };
  const schema = { openAPIV3Schema: { type: 'object', properties: { spec } } };
  await client.send('POST', DEFINITIONS, {
    metadata: { name },
    spec: {
      group,
      scope: 'Namespaced',
      names: { plural: 'widgets', kind: 'Widget' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  });
  const isEstablished = (definition: Listed) => hasCondition(definition, 'Established', 'True');
  await client.watchUntil(named(DEFINITIONS, name), (all) => all.some(isEstablished));
  await client.pollUntil('/apis', group);
  await client.pollUntil(`/apis/${group}/v1`, 'widgets');
  await client.pollUntil('/openapi/v2', group);
  await client.send('DELETE', `${DEFINITIONS}/${name}`);
  await client.watchUntil(named(DEFINITIONS, name), isEmpty);
}

/**
 * A pod spec that fits no node. The Kubernetes control plane here has no nodes, and running
 * containers is not part of the comparison.
 */
function podSpec(image: string): object {
  return { nodeSelector: { 'example.com/absent': 'true' }, containers: [{ name: 'web', image }] };
}

function isRolledOut({ metadata, status = {} }: Listed): boolean {
  const { observedGeneration, replicas, updatedReplicas } = status;
  const isCurrent = observedGeneration === metadata.generation;
  return isCurrent && replicas === REPLICAS && updatedReplicas === REPLICAS;
}

function hasCondition(object: Listed, type: string, status: string): boolean {
  return (
    object.status?.conditions?.some((one) => one.type === type && one.status === status) ?? false
  );
}

const named = (path: string, name: string) => `${path}?fieldSelector=metadata.name%3D${name}`;
const isEmpty = (objects: readonly Listed[]) => objects.length === 0;
const exists = (objects: readonly Listed[]) => objects.length > 0;
