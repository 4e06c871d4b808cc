/** How the console asks for discovery. */

/**
 * A parameter of the Accept header that asks for the API versions that Kubernetes has removed. That
 * header also passes a fleet's hub or a proxy, and a server of release 0.5.0 ignores the parameter.
 */
export const WITH_REMOVED_VERSIONS = 'profile=removed-versions';
