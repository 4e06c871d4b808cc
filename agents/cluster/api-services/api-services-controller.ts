/** Checks the backends of APIServices, and publishes how they authenticate the front proxy. */

import { type Aggregator, deletableResources } from '../../../src/client/aggregated-client.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { LOCAL_AVAILABILITY } from '../../../src/resources/apiregistration/api-service.ts';
import { hasCondition } from '../../../src/resources/common/conditions.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { API_SERVER } from '../../common/identity.ts';
import type { APIService } from '../../common/kinds.ts';
import { sameStatus, writeStatus } from '../../common/writes.ts';
import { type ClusterAuthority, followAuthority } from '../common/cluster-authority.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { type Availability, decideConditions, serviceProblem } from './decide-api-services.ts';

type Context = ControllerContext & { readonly aggregator: Aggregator };

const NAME = 'api-services';
const CHECK_MS = 10_000;
/**
 * Discovery requests per check. Each goes to a random endpoint and one success is enough, so a
 * single bad replica rarely fails the check.
 */
const ATTEMPTS = 3;
const CONFIG_MAP = { namespace: 'kube-system', name: 'extension-apiserver-authentication' };
/** The work queue key for the ConfigMap. It cannot collide with an APIService's name. */
const CONFIG_MAP_KEY = '/authentication';

/** Creates the APIService controller. */
export function createApiServicesController(
  deps: ControllerDeps,
  aggregator: Aggregator,
  authority: ClusterAuthority,
) {
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, async (base) => {
    const context = { ...base, aggregator };
    const servedBy = ({ namespace, name }: Pick<KubeObject['metadata'], 'namespace' | 'name'>) =>
      aggregator
        .backends()
        .filter(({ spec }) => spec.service?.name === name && spec.service.namespace === namespace)
        .map(({ group, version }) => `${version}.${group}`);
    const ofService = {
      since: 'now',
      filter: () => aggregator.backends().length > 0,
      keys: ({ metadata }: KubeObject) => servedBy(metadata),
    } as const;
    const reconciler = runReconciler({
      ...context,
      name: NAME,
      concurrency: 16,
      backoff: { initialMs: 250, maxMs: CHECK_MS },
      watches: [
        {
          kind: 'APIService',
          keys: OWN_KEY,
          // Ignore this controller's own status updates. A failure message names a random endpoint,
          // so a check after each new message would write another message, without end.
          filter: (event) =>
            event.type !== 'modified' ||
            !sameStatus(essenceOf(event.previous), essenceOf(event.object)),
        },
        { kind: 'Service', ...ofService },
        { kind: 'Endpoints', ...ofService },
        {
          kind: 'EndpointSlice',
          ...ofService,
          keys: ({ metadata }: KubeObject) =>
            servedBy({ ...metadata, name: metadata.labels?.['kubernetes.io/service-name'] ?? '' }),
        },
        {
          kind: 'ConfigMap',
          since: 'now',
          filter: ({ key }) => key.name === CONFIG_MAP.name,
          keys: () => [CONFIG_MAP_KEY],
        },
      ],
      reconcile: (key) => (key === CONFIG_MAP_KEY ? publish(context) : reconcile(context, key)),
    });
    reconciler.add(CONFIG_MAP_KEY);
    await followAuthority(authority, reconciler.stopped, () => reconciler.add(CONFIG_MAP_KEY));
  });
}

function essenceOf(apiService: APIService): object {
  return { spec: apiService.spec, isChecked: hasCondition(apiService, 'Available') };
}

async function publish({ client, aggregator }: Context): Promise<ReconcileResult> {
  const wanted = await aggregator.authenticationData();
  const present = client.informer('ConfigMap').get(CONFIG_MAP);
  const data = { ...present?.data, ...wanted };
  if (present === undefined) await client.create('ConfigMap', { metadata: CONFIG_MAP, data });
  else if (!sameStatus(present.data, data)) await client.update('ConfigMap', { ...present, data });
  return { kind: 'done' };
}

async function reconcile(context: Context, name: string): Promise<ReconcileResult> {
  const { client, clock } = context;
  const apiService = client.informer('APIService').get({ name });
  if (apiService === undefined) return { kind: 'done' };
  const found = await check(context, apiService);
  const present = apiService.status?.conditions ?? [];
  const conditions = decideConditions(present, found, clock.nowMs());
  await writeStatus(client, 'APIService', apiService, { conditions });
  if (found.reason === 'FailedDiscoveryCheck') return { kind: 'retry', reason: found.message };
  return found.reason === 'Local' ? { kind: 'done' } : { kind: 'again', afterMs: CHECK_MS };
}

async function check(
  { client, aggregator }: Context,
  { metadata, spec }: APIService,
): Promise<Availability> {
  if (spec?.service === undefined) return { ...LOCAL_AVAILABILITY, hasNamespacedObjects: false };
  const backend = aggregator.named(metadata.name);
  if (backend === undefined) {
    const message = 'a built-in group version is always served locally; remove spec.service';
    return { reason: 'BuiltIn', message };
  }
  const { namespace, name = '', port } = spec.service;
  const problem = serviceProblem(
    spec.service,
    client.informer('Service').get({ namespace, name }),
    backend.endpoints,
  );
  if (problem !== undefined) return problem;
  try {
    await Promise.any(Array.from({ length: ATTEMPTS }, () => backend.discovery.reload()));
  } catch (error) {
    const url = `https://${name}.${namespace}.svc:${port}${backend.path}`;
    const why = messageOf((error as AggregateError).errors[0]);
    const message = `failing or missing response from ${url}: ${why}`;
    return { reason: 'FailedDiscoveryCheck', message };
  }
  const passed = { reason: 'Passed', message: 'all checks passed' };
  if (backend.discovery.value === undefined) return passed;
  const hasNamespacedObjects = deletableResources([backend]).some(({ namespaced }) => namespaced);
  return { ...passed, hasNamespacedObjects };
}
