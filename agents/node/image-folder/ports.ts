/** What the image folder needs of the node's images. */

export interface LoadedImages {
  /** Loads and pins the images of an archive, wakes waiting pods, and returns the images' names. */
  load(archive: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<readonly string[]>;
  /** The id of the image that has this name here, if any. */
  idOf(name: string, signal: AbortSignal): Promise<string | undefined>;
  pin(name: string, id: string): Promise<void>;
  /** The free space on the disk that holds the images. Rejects while the runtime is down. */
  freeBytes(signal: AbortSignal): Promise<number>;
}

export type ImageFolderOptions = {
  readonly directory: string;
  /** The file that remembers what was loaded. */
  readonly ledgerPath: string;
};
