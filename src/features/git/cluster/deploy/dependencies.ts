/** Whether the GitRepositories in `dependsOn` let a commit begin. Pure. */

import { keyOf } from '../../../../client/keys.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import type { GitRepository } from '../../kinds/git-repository.ts';
import { isSameSource, shortId } from '../source.ts';
import { fault, type Standing, waiting } from './standing.ts';

/** The GitRepositories that the account may read, by `namespace/name`. */
export type Visible = ReadonlyMap<string, GitRepository>;

export const REPOSITORIES_PREFIX = '/skein.io/gitrepositories/';

/** Returns the keys of `spec.dependsOn`, as `namespace/name`. */
export const dependenciesOf = ({ metadata, spec }: GitRepository): string[] =>
  (spec.dependsOn ?? []).map(({ namespace = metadata.namespace, name }) => `${namespace}/${name}`);

/**
 * Returns the keys of the GitRepositories that must be ready for this one to be ready: its
 * dependencies, and the GitRepositories among the objects of its commit.
 */
export function awaitedBy(repository: GitRepository): string[] {
  const children = (repository.status?.objects ?? [])
    .filter((key) => key.startsWith(REPOSITORIES_PREFIX))
    .map((key) => key.slice(REPOSITORIES_PREFIX.length))
    .filter((key) => key !== keyOf(repository));
  return [...dependenciesOf(repository), ...children];
}

/**
 * Returns a fault if a dependency is missing or there is a cycle, since waiting cannot fix that.
 */
export function whyBroken(repository: GitRepository, visible: Visible): Standing | undefined {
  const missing = dependenciesOf(repository).find((key) => !visible.has(key));
  if (missing !== undefined)
    return fault(
      'DependencyMissing',
      `the GitRepository ${missing} does not exist, or is in another namespace and the account may not get it`,
      'create it, grant that right, or correct spec.dependsOn',
    );
  const cycle = cycleThrough(repository, visible);
  return (
    cycle &&
    fault(
      'DependencyCycle',
      `these GitRepositories wait for each other: ${cycle.join(' -> ')}`,
      'remove one from spec.dependsOn of the one before it',
    )
  );
}

/**
 * Returns why the commit has to wait for a dependency, if it does. Each dependency must be ready.
 * One that follows the same branch or tag must also have applied this commit. Otherwise the order
 * would depend on which of the two is polled first.
 */
export function whyWaiting(
  repository: GitRepository,
  commit: string,
  visible: Visible,
): Standing | undefined {
  for (const key of dependenciesOf(repository)) {
    const other = visible.get(key);
    const ready = other && findCondition(other, 'Ready');
    const wait = (what: string) =>
      waiting('DependencyNotReady', `it waits for the GitRepository ${key} to ${what}`);
    if (ready?.status !== 'True' || ready.observedGeneration !== other?.metadata.generation)
      return wait('be ready');
    if (other && isSameSource(repository, other) && other.status?.applied?.commit !== commit)
      return wait(`apply ${shortId(commit)}`);
  }
  return undefined;
}

/** Returns the shortest cycle from the repository through its dependencies, if there is one. */
function cycleThrough(repository: GitRepository, visible: Visible): string[] | undefined {
  const own = keyOf(repository);
  const ways = new Map(dependenciesOf(repository).map((key) => [key, [own, key]]));
  for (const [key, way] of ways) {
    if (key === own) return way;
    const other = visible.get(key);
    for (const next of other ? awaitedBy(other) : [])
      if (!ways.has(next)) ways.set(next, [...way, next]);
  }
  return undefined;
}
