/** The API of the old cluster or of Skein, as the user of a kubeconfig. */

import { type ApiClient, createApiClient } from '../../../cli/api/client.ts';
import { type KubeconfigFlags, kubectlCommand } from '../../../cli/api/kubectl.ts';
import { proxyTransport, startProxy } from '../../../cli/api/proxy.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';

export type Cluster = Pick<ApiClient, 'send' | 'find' | 'list'> & {
  /** For messages: "the old cluster" or "Skein". */
  readonly title: string;
  /**
   * kubectl and the flags that select this cluster. Used for `kubectl exec` and printed commands.
   */
  readonly kubectl: readonly [string, ...string[]];
  close(): Promise<void>;
};

/** Rejects with config-invalid if kubectl is missing or does not take the flags. */
export async function openCluster(title: string, flags: KubeconfigFlags): Promise<Cluster> {
  const proxy = await startProxy(flags).catch((cause: unknown) => {
    const problem = `kubectl cannot be used for ${title}: ${messageOf(cause)}`;
    throw new SkeinError('config-invalid', problem, { cause });
  });
  const client = createApiClient(proxyTransport(proxy, { title, userAgent: 'skein-import' }));
  return { ...client, title, kubectl: kubectlCommand(flags), close: proxy.close };
}
