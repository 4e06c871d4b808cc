/**
 * Marks the Endpoints and EndpointSlices of Services without a cluster IP. Service proxies ignore
 * slices with this label.
 */
export const HEADLESS_LABEL = 'service.kubernetes.io/headless';

/**
 * True if the Service proxy ignores a slice with these labels. The slices of the EndpointSlice
 * controller are never ignored, because a leader of release 0.5.0 copies the label to them even
 * from a Service with a cluster IP. Later releases label only the slices of headless Services,
 * which the proxy skips anyway.
 */
export function isHiddenFromProxy(labels: Readonly<Record<string, string>> = {}): boolean {
  const manager = labels['endpointslice.kubernetes.io/managed-by'];
  return labels[HEADLESS_LABEL] !== undefined && manager !== 'endpointslice-controller.k8s.io';
}
