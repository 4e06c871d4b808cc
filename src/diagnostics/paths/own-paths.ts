/** A node's own paths, measured when another node or a command asks for them. */

import type { Inbox } from '../../actors/messages/inbox.ts';
import { declareMessage, NO_BODY, UNCHECKED } from '../../actors/messages/message.ts';
import type { PodPath } from '../../contracts/pod-paths.ts';
import type { PathMesh, PeerPath } from '../../mesh/paths.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';

export type OwnPathsComponents = {
  readonly mesh: Pick<Mesh, 'peers'> & Pick<PathMesh, 'measurePaths'>;
  readonly inbox: Inbox;
  readonly podPaths: () => Promise<readonly PodPath[]>;
};

export type OwnPaths = {
  readonly mesh: readonly PeerPath[];
  /** The members with which there is no link. */
  readonly unlinked: readonly PeerId[];
  readonly pods: readonly PodPath[];
};

/** Returns a node's `OwnPaths`. gather.ts reads the answer, and leaves out its malformed parts. */
export const OWN_PATHS = declareMessage({
  method: 'node.paths',
  senders: ['replica'],
  body: NO_BODY,
  answer: UNCHECKED,
  // Leaves time for the node, which waits 2 s for the ping of a link that has just died.
  deadlineMs: 4000,
});

/** Starts answering OWN_PATHS. Questions that overlap share one measurement. */
export function serveOwnPaths({ mesh, inbox, podPaths }: OwnPathsComponents): void {
  let measuring: Promise<OwnPaths> | undefined;
  const measure = async (): Promise<OwnPaths> => {
    const [links, pods] = await Promise.all([mesh.measurePaths(), podPaths()]);
    const unlinked = mesh.peers().flatMap(({ peer, connected }) => (connected ? [] : peer));
    return { mesh: links, unlinked, pods };
  };
  inbox.serve(OWN_PATHS, () => {
    measuring ??= measure().finally(() => {
      measuring = undefined;
    });
    return measuring;
  });
}
