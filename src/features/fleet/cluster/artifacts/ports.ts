/** What carrying images and packages needs of the leader's node. */

import type { BlobSource } from '../../../../contracts/blobs.ts';
import type { Channels } from '../../../../contracts/channels.ts';
import type { Installers } from '../../../maintenance/index.ts';

export type NodeImages = {
  readonly node: string;
  /** Undefined if the node has not answered. */
  readonly images?: readonly { readonly id: string; readonly tags: readonly string[] }[];
};

export type Receipt = {
  readonly source: BlobSource;
  readonly signal: AbortSignal;
  /** Called for every chunk. */
  readonly tell: (progress: string) => void;
};

export type WantedImage = {
  readonly id: string;
  readonly tag: string;
  /**
   * If the image is for none of these architectures, it is refused before its layers are read.
   * Default: any architecture is accepted.
   */
  readonly architectures?: readonly string[];
};

export type ImagePorts = {
  /** Lists the images of all nodes. Rejects if this node's own images cannot be listed. */
  list(): Promise<readonly NodeImages[]>;
  /** The digests of the configuration and the layers, if this node has the image. */
  digestsOf(id: string, signal: AbortSignal): Promise<readonly string[] | undefined>;
  /** Returns a source for the image blobs of a replica, which may be this node. */
  blobsOf(node: string): BlobSource;
  /**
   * Reads the blobs that this node lacks, and loads the image. Rejects at the source's first error,
   * and the next call resumes from there. Rejects with data-damaged if a blob does not match its
   * digest.
   */
  receive(image: WantedImage, receipt: Receipt): Promise<void>;
  /** Names an image of this node, and pins it. */
  tag(id: string, name: string, signal: AbortSignal): Promise<void>;
  /**
   * Makes `node` copy and pin the image with this name. The image must be for the node's
   * architecture, unless `anyArchitecture` is set.
   */
  spread(name: string, node: string, anyArchitecture: boolean): Promise<void>;
  /** Unpins a name on a node, and removes it unless a container uses the image. */
  remove(name: string, node: string): Promise<void>;
};

export type PackagePorts = {
  readonly installers: Installers;
  /** Returns a source for the packages of a replica, which may be this node. */
  blobsOf(node: string): BlobSource;
  /** Like `ImagePorts.receive`. The package is stored where an Upgrade looks for it. */
  receive(digest: string, receipt: Receipt): Promise<void>;
};

export type ArtifactPorts = {
  readonly nodeName: string;
  replicas(): readonly string[];
  readonly images: ImagePorts;
  readonly packages: PackagePorts;
  serveBlobs(channels: Channels, sourceFor: (site: string) => BlobSource): void;
  blobsOfHub(channels: Channels): BlobSource;
};
