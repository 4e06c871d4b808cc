/**
 * Marks the Endpoints and EndpointSlices of Services without a cluster IP. Service proxies ignore
 * slices with this label.
 */
export const HEADLESS_LABEL = 'service.kubernetes.io/headless';
