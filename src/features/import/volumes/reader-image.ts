/** Chooses an image with busybox that the old cluster can run without a registry. */

import { skeinVersionOf } from '../../../api/discovery/version.ts';
import { isForbidden } from '../../../client/errors.ts';
import { SANDBOX_IMAGE } from '../../../resources/core/pod/image-name.ts';
import type { ConfigMap, Node } from '../../../resources/generated/kinds.ts';
import type { Cluster } from '../clusters/cluster.ts';

/** This ConfigMap has the template of the pod with which k3s creates each `local-path` volume. */
const LOCAL_PATH_CONFIG = '/api/v1/namespaces/kube-system/configmaps/local-path-config';
const PULLED_IMAGE = 'busybox:1.36';

/**
 * In order of preference: Skein's sandbox image if the old cluster is Skein, the image of k3s'
 * local-path helper, a busybox image that a node has, or PULLED_IMAGE.
 */
export async function readerImage(cluster: Cluster): Promise<string> {
  const nodes = (await cluster.list<Node>('/api/v1/nodes').catch(unlessForbidden)) ?? [];
  if (nodes.some(({ status }) => skeinVersionOf(status?.nodeInfo?.kubeletVersion ?? '')))
    return SANDBOX_IMAGE;
  const config = await cluster.find<ConfigMap>(LOCAL_PATH_CONFIG).catch(unlessForbidden);
  const ofK3s = /^\s*image:\s*["']?([^"'\s]+)/m.exec(config?.data?.['helperPod.yaml'] ?? '')?.[1];
  const present = nodes
    .flatMap(({ status }) => status?.images ?? [])
    .flatMap(({ names }) => names ?? [])
    .find((name) => /(^|[/-])busybox:/.test(name));
  return ofK3s ?? present ?? PULLED_IMAGE;
}

function unlessForbidden(error: unknown): undefined {
  if (!isForbidden(error)) throw error;
  return undefined;
}
