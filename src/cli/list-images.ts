/** Asks a node for the images of all nodes. */

import type { NodeAccess } from './node-access.ts';

export type ImagesReport = {
  readonly nodes: readonly (
    | {
        readonly node: string;
        readonly images: readonly {
          readonly id: string;
          readonly tags: readonly string[];
          readonly digests: readonly string[];
          readonly sizeBytes: number;
          readonly pinned?: boolean;
        }[];
      }
    | { readonly node: string; readonly error: string }
  )[];
};

/** Includes the time for nodes that do not answer. */
const LIST_DEADLINE_MS = 20_000;

/** The images of all nodes. */
export const listImages = (node: NodeAccess): Promise<ImagesReport> =>
  node.ask({ method: 'GET', path: '/images', deadlineMs: LIST_DEADLINE_MS });
