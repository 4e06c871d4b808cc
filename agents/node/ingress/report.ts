/** Writes a node's `ProxyReport`. */

import type { Client } from '../../../src/client/types.ts';
import { PROXY_ANNOTATION, type ProxyReport } from '../../common/routing/entrances.ts';

/** The report of a node that would serve, but has nothing to. */
export const IDLE: ProxyReport = { addresses: [], ports: [] };

/** Sets the Node's annotation, if the Node exists and differs; `undefined` removes it. */
export async function writeReport(
  client: Client,
  name: string,
  report: ProxyReport | undefined,
): Promise<void> {
  const node = client.informer('Node').get({ name });
  const text = report && JSON.stringify(report);
  if (node === undefined || node.metadata.annotations?.[PROXY_ANNOTATION] === text) return;
  const body = { metadata: { annotations: { [PROXY_ANNOTATION]: text ?? null } } };
  await client.patch('Node', { name }, { type: 'merge', body });
}
