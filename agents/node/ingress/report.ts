/** Writes a node's `ProxyReport`. */

import { PROXY_ANNOTATION, type ProxyReport } from '../../common/routing/ingress-services.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';

/** The report of a node that is able to serve, but has no listener. */
export const IDLE: ProxyReport = { addresses: [], ports: [] };

/**
 * Keeps the Node's annotation at the last report that the returned function got; `undefined`
 * removes it. It has a reconciler of its own, since routes must follow while writes wait for a quorum.
 */
export function startReporter(agent: NodeAgentContext): (report: ProxyReport | undefined) => void {
  const { client, nodeName: name } = agent;
  /**
   * The wanted annotation. Undefined until the first report: the existing annotation is kept until
   * then, since the proxy that it describes may still be serving.
   */
  let text: string | null | undefined;
  const reconciler = agent.reconcile({
    name: 'ingress-report',
    watches: [{ kind: 'Node', filter: ({ key }) => key.name === name, keys: () => [name] }],
    async reconcile() {
      const node = client.informer('Node').get({ name });
      const written = node?.metadata.annotations?.[PROXY_ANNOTATION] ?? null;
      if (node !== undefined && text !== undefined && text !== written) {
        const body = { metadata: { annotations: { [PROXY_ANNOTATION]: text } } };
        await client.patch('Node', { name }, { type: 'merge', body });
      }
      return { kind: 'done' };
    },
  });
  return (report) => {
    text = report ? JSON.stringify(report) : null;
    reconciler.add(name);
  };
}
