/** A node's own paths, measured when another node or a command asks for them. */

import type { PodPath } from '../../contracts/pod-paths.ts';
import type { PathMesh, PeerPath } from '../../mesh/paths.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';

export type OwnPathsComponents = {
  readonly mesh: Pick<Mesh, 'serve' | 'peers'> & Pick<PathMesh, 'measurePaths'>;
  readonly podPaths: () => Promise<readonly PodPath[]>;
};

export type OwnPaths = {
  readonly mesh: readonly PeerPath[];
  /** The members with which there is no link. */
  readonly unlinked: readonly PeerId[];
  readonly pods: readonly PodPath[];
};

export const PATHS_METHOD = 'node.paths';

/** Starts answering PATHS_METHOD. Questions that overlap share one measurement. */
export function serveOwnPaths({ mesh, podPaths }: OwnPathsComponents): void {
  let measuring: Promise<OwnPaths> | undefined;
  const measure = async (): Promise<OwnPaths> => {
    const [links, pods] = await Promise.all([mesh.measurePaths(), podPaths()]);
    const unlinked = mesh.peers().flatMap(({ peer, connected }) => (connected ? [] : peer));
    return { mesh: links, unlinked, pods };
  };
  mesh.serve(PATHS_METHOD, () => {
    measuring ??= measure().finally(() => {
      measuring = undefined;
    });
    return measuring;
  });
}
