/** Writes one ingress Service and its EndpointSlices. */

import { ApiError, isConflict, isTransient } from '../../../src/client/errors.ts';
import { parseKey } from '../../../src/client/keys.ts';
import type { Client } from '../../../src/client/types.ts';
import { sameMeaning } from '../../../src/resources/common/equality.ts';
import type { EndpointSlice, Service } from '../../common/kinds.ts';
import { slicesOf } from '../../common/load-balancers.ts';
import { deleteIfPresent } from '../../common/writes.ts';
import { type ProxyNode, selectNodes } from '../common/proxies.ts';
import { decideService, isCustomized, isIngressService } from './decide-service.ts';
import { decideSlices, isIngressSlice } from './decide-slices.ts';
import { diagnose, refusal } from './diagnose.ts';
import type { Plan } from './plan.ts';
import type { WarningReporter } from './warning-reporter.ts';

export type IngressServiceDeps = {
  readonly client: Client;
  readonly warnings: Pick<WarningReporter, 'set'>;
  readonly nodes: readonly ProxyNode[];
};

/** The delay before warning. A new ingress Service briefly has neither proxies nor addresses. */
const STARTUP_MS = 10_000;

/** Brings the ingress Service with this key in line with its plan; without one, removes it. */
export async function reconcileIngressService(
  deps: IngressServiceDeps,
  key: string,
  plan: Plan | undefined,
): Promise<void> {
  const { client, warnings } = deps;
  const present = client.informer('Service').get(parseKey(key));
  // A terminating Gateway gets no Service: the garbage collector would delete it each time it was
  // created again.
  if (plan === undefined || plan.ingressService.owner?.metadata.deletionTimestamp !== undefined) {
    warnings.set(key, []);
    if (present !== undefined && isIngressService(present)) await retire(client, present);
    return;
  }
  // A user's Service has taken the name since the translation. Leave it alone; the next translation
  // reports the conflict on the Gateway.
  const { owner } = plan.ingressService;
  const owners = present?.metadata.ownerReferences ?? [];
  if (present && owner && !owners.some(({ uid }) => uid === owner.metadata.uid)) return;
  const nodes = selectNodes(deps.nodes, plan.ingressService);
  try {
    const service = await writeIngressService(client, plan, { present, nodes });
    warnings.set(key, diagnose(plan, service, nodes), STARTUP_MS);
  } catch (error) {
    const isRefused = error instanceof ApiError && !isConflict(error);
    // Delay the warning for a transient error. Status 500 may mean that a webhook is down, but also
    // that the quorum was lost.
    const delayMs = isTransient(error) ? STARTUP_MS : 0;
    if (isRefused) warnings.set(key, refusal(plan, error.message), delayMs);
    throw error;
  }
}

async function writeIngressService(
  client: Client,
  plan: Plan,
  { present, nodes }: { present: Service | undefined; nodes: readonly ProxyNode[] },
): Promise<Service | undefined> {
  let service = present;
  try {
    if (plan.ports.length > 0) service = await writeService(client, plan, present);
  } finally {
    // While a change of the Service is refused, its endpoints must still follow the nodes.
    if (service !== undefined) {
      const wanted = decideSlices(plan, service, {
        nodes,
        serviceOf: ({ namespace, service: name }) =>
          client.informer('Service').get({ namespace, name }),
        slicesOf: (backend) => slicesOf(client, backend),
      });
      await writeSlices(client, service, wanted);
    }
  }
  return service;
}

async function writeService(client: Client, plan: Plan, present?: Service): Promise<Service> {
  const wanted = decideService(plan, present);
  if (present === undefined) return await client.create('Service', wanted);
  return sameMeaning(wanted, present) ? present : await client.update('Service', wanted);
}

async function retire(client: Client, service: Service): Promise<void> {
  await writeSlices(client, service, []);
  if (isCustomized(service) || service.metadata.deletionTimestamp !== undefined) return;
  await deleteIfPresent(client, 'Service', service);
}

/** Deletes last, so that a port whose endpoints move to another slice always has some. */
async function writeSlices(
  client: Client,
  service: Service,
  wanted: readonly EndpointSlice[],
): Promise<void> {
  for (const slice of wanted) {
    const present = client.informer('EndpointSlice').get(slice.metadata);
    if (present === undefined) {
      await client.create('EndpointSlice', slice);
      continue;
    }
    const metadata = {
      ...present.metadata,
      ...slice.metadata,
      labels: { ...present.metadata.labels, ...slice.metadata.labels },
      ...(slice.metadata.annotations && {
        annotations: { ...present.metadata.annotations, ...slice.metadata.annotations },
      }),
    };
    const next = { ...present, ...slice, metadata };
    if (!sameMeaning(next, present)) await client.update('EndpointSlice', next);
  }
  const names = new Set(wanted.map(({ metadata }) => metadata.name));
  for (const slice of slicesOf(client, service)) {
    if (isIngressSlice(slice) && !names.has(slice.metadata.name))
      await deleteIfPresent(client, 'EndpointSlice', slice);
  }
}
