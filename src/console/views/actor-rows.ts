/** An actor tree as the rows of a table. Pure. */

import type { ActorTree } from '../../contracts/views.ts';

export type ActorRow = {
  readonly actor: ActorTree;
  readonly name: string;
  readonly level: number;
  readonly isOpen: boolean;
  /**
   * For a collapsed row these include the descendants' figures, so that collapsing hides no
   * problem.
   */
  readonly figures: Pick<ActorTree, 'depth' | 'rate' | 'processed' | 'restarts'>;
};

/** An actor with more children than this starts collapsed. */
const OPEN_CHILDREN_MAX = 40;

/**
 * `toggled` holds the paths that the user has opened or closed. With a `filter`, the rows are the
 * actors whose path contains it, and their ancestors.
 */
export function actorRows(
  root: ActorTree,
  toggled: ReadonlySet<string>,
  filter: string,
): ActorRow[] {
  const rowsOf = (actor: ActorTree, parent: string, level: number): ActorRow[] => {
    const { path, children } = actor;
    const isOpen = filter !== '' || children.length <= OPEN_CHILDREN_MAX !== toggled.has(path);
    const below = isOpen ? children.flatMap((child) => rowsOf(child, path, level + 1)) : [];
    if (below.length === 0 && !path.includes(filter)) return [];
    const name = path.startsWith(parent) ? path.slice(parent.length).replace(/^\//, '') : path;
    return [{ actor, name, level, isOpen, figures: isOpen ? actor : totalOf(actor) }, ...below];
  };
  return root.children.flatMap((child) => rowsOf(child, root.path, 0));
}

/** The paths of pods' actors contain pod uids. Replaces each uid with its name from `names`. */
export function withPodNames(
  actor: ActorTree,
  names: ReadonlyMap<string | undefined, string>,
): ActorTree {
  const path = actor.path
    .split('/')
    .map((part) => names.get(part) ?? part)
    .join('/');
  return { ...actor, path, children: actor.children.map((child) => withPodNames(child, names)) };
}

function totalOf(actor: ActorTree): ActorRow['figures'] {
  return actor.children.map(totalOf).reduce(
    (a, b) => ({
      depth: a.depth + b.depth,
      rate: a.rate + b.rate,
      processed: a.processed + b.processed,
      restarts: a.restarts + b.restarts,
    }),
    actor,
  );
}
