/** Empties a namespace of the objects that aggregated API servers keep. */

import {
  AggregatedClient,
  type AggregatedClientComponents,
  deletableResources,
  keepsObjects,
} from '../../../src/client/aggregated-client.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { ControllerContext } from '../common/controller.ts';
import type { EmptyingReport, Remaining } from './decide-namespace.ts';
import { deleteAll } from './delete-all.ts';

type Context = ControllerContext & AggregatedClientComponents;

/**
 * Deletes the namespace's objects in aggregated APIs, and reports which remain and which could not
 * be listed. Never rejects.
 */
export async function emptyAggregated(
  context: Context,
  namespace: string,
): Promise<EmptyingReport> {
  const backends = context.aggregator.backends().filter((one) => keepsObjects(context.client, one));
  await Promise.all(backends.map((backend) => backend.refreshEntries()));
  const unknown = backends
    .filter(({ entries }) => entries === undefined)
    .map(({ group, version }) => `${group}/${version}: stale GroupVersion discovery`);
  const remaining: Remaining[] = [];
  const failures: string[] = [];
  for (const resource of deletableResources(backends.filter(({ entries }) => entries))) {
    if (!resource.namespaced) continue;
    const client = new AggregatedClient(context, resource);
    const plural = `${resource.plural}.${resource.group}`;
    try {
      const { items } = await client.list(namespace);
      if (items.length === 0) continue;
      const failed = await deleteAll(items, (name, how) => client.delete({ namespace, name }, how));
      failures.push(...failed);
      remaining.push({ plural, objects: (await client.list(namespace)).items });
    } catch (error) {
      unknown.push(`${plural}: ${messageOf(error)}`);
    }
  }
  return { remaining, failures, unknown };
}
