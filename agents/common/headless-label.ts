/**
 * Marks the Endpoints and EndpointSlices of Services without a cluster IP. Service proxies ignore
 * slices with this label.
 */
export const HEADLESS_LABEL = 'service.kubernetes.io/headless';

/**
 * True if the Service proxy ignores a slice with these labels. The slices of the EndpointSlice
 * controller are exempt: it labels only those of Services that have no cluster IP to proxy, but a
 * leader of release 0.5.0 also copies the label from a Service that has one.
 */
export function isHiddenFromProxy(labels: Readonly<Record<string, string>> = {}): boolean {
  const manager = labels['endpointslice.kubernetes.io/managed-by'];
  return labels[HEADLESS_LABEL] !== undefined && manager !== 'endpointslice-controller.k8s.io';
}
