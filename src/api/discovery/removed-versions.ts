/**
 * The alpha and beta versions of the built-in groups. Skein serves them, but Kubernetes 1.37 has
 * removed or disabled them all. A program that walks discovery would find each object in several
 * groups, so a cluster may list them only to the programs that apply old manifests. Pure.
 */

import type { IncomingHttpHeaders } from 'node:http';
import { WITH_REMOVED_VERSIONS } from '../../contracts/discovery.ts';
import { isBuiltInGroup, type KindCatalog } from './catalog.ts';

/**
 * kubectl, Helm and `skein import`. Go programs send the name of their file, which may have a
 * version: `helm3`. Flux's `helm-controller` and kubectl's plugins are other programs.
 */
const APPLIERS = /^((kubectl|helm)[-_.v\d]*(\.exe)?\/|skein-import$)/i;

/** True for a version of a built-in group that Kubernetes does not list. */
export function isRemovedVersion(catalog: KindCatalog, group: string, version: string): boolean {
  if (!isBuiltInGroup(group) || /^v\d+$/.test(version)) return false;
  // A CustomResourceDefinition may add a version to a built-in group.
  return catalog.servings(group, version).every(({ kind }) => kind.custom === undefined);
}

/** True for the request of a program that applies a manifest only if discovery lists its version. */
export function appliesManifests(headers: IncomingHttpHeaders): boolean {
  const isConsole = headers.accept?.includes(WITH_REMOVED_VERSIONS) === true;
  // kubectl sends this header under any file name, but not with the requests that it proxies.
  const isKubectl = headers['kubectl-command'] !== undefined;
  return isConsole || isKubectl || APPLIERS.test(headers['user-agent'] ?? '');
}
