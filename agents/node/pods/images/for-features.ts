/** Lets a feature receive an image with the transfer that nodes use among themselves. */

export { architectureOf, packArchive, readSmall } from './archive.ts';
export { LOAD_DEADLINE_MS, type PeerImages, type PeerImagesDeps } from './peer-images.ts';
export { comparedImages, presentLayers } from './present-layers.ts';
export { Transfer } from './transfer.ts';
