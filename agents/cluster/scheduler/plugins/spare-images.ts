/** Draws the pods of a lost node to the nodes that have their images. */

import { canonicalName } from '../../../../src/resources/core/pod/image-name.ts';
import { isNodeReady } from '../../../common/host-state.ts';
import { listedImages } from '../../common/node-images.ts';
import { imagesToStart } from '../../common/pod-images.ts';
import type { NodeInfo } from '../node-info.ts';
import type { ScorePlugin } from '../plugin.ts';

/** A node that has the images wins, unless it is fuller than another by half of its resources. */
const SCORE = 50;

/** Keyed by the list of nodes, which the snapshot replaces when a node changes. */
const lostNodes = new WeakMap<readonly NodeInfo[], readonly NodeInfo[]>();

/**
 * Applies while a node that has all of the pod's images is not ready. ImageLocality is too weak for
 * this: it ignores small images, init containers and image volumes. At other times the score would
 * pile all pods of an image on its first nodes.
 */
export const spareImages: ScorePlugin = {
  name: 'SpareImages',
  weight: 1,
  scale: 'none',
  begin({ pod }, cluster) {
    const nodes = cluster.nodes();
    const lost = lostNodes.get(nodes) ?? nodes.filter(({ node }) => !isNodeReady(node));
    lostNodes.set(nodes, lost);
    if (lost.length === 0) return undefined;
    const names = imagesToStart(pod).map(({ name }) => canonicalName(name));
    const hasAll = ({ node }: NodeInfo) => names.every((name) => listedImages(node).has(name));
    return lost.some(hasAll) ? (node) => (hasAll(node) ? SCORE : 0) : undefined;
  },
};
