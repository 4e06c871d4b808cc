/**
 * The port through which one node reads the layers of another's images: blobs named by their
 * digest. An interrupted reader resumes at its offset, from the same node or another one.
 */

export type BlobRequest = {
  /** Id of the image that contains the blob: a node with the image can extract the blob from it. */
  readonly image: string;
  /** sha256:... of the whole blob. */
  readonly digest: string;
  /** Where to start: the bytes that the reader already has. */
  readonly offset: number;
};

export type OpenBlob = {
  /** Size of the whole blob. */
  readonly sizeBytes: number;
  /** The bytes from the offset on. A reader that stops early ends the transfer. */
  readonly chunks: AsyncIterable<Uint8Array>;
};

export interface BlobSource {
  /**
   * Opens a blob. May take long: the image may have to be unpacked first. Rejects with
   * runtime-failed, overloaded or store-full.
   */
  open(request: BlobRequest, signal: AbortSignal): Promise<OpenBlob>;
}
