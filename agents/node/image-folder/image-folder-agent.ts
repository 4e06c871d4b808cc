/** The image folder's agent: watches it, and imports the loader once it has an archive. */

import { messageOf } from '../../../src/lib/errors.ts';
import { FolderWatch } from '../common/folder-watch.ts';
import { type NodeAgent, type NodeAgentDeps, nodeAgent } from '../common/node-agent.ts';
import { HOUSEKEEPING_FAULTS, standingCondition } from '../common/standing-condition.ts';
import type { ArchiveLoader } from './archive-loader.ts';
import type { ImageFolderOptions, LoadedImages } from './ports.ts';

/**
 * The file names that k3s or Docker accepts. The loader reports an error for the formats that only
 * k3s supports.
 */
const ARCHIVE = /\.(tar(\.(gz|bz2|xz|zst|lz4))?|tgz|tbz2?|txz|tzst|txt)$/i;
const LOADED = {
  status: 'False',
  reason: 'ImageArchivesLoaded',
  message: 'no image archive fails to load',
} as const;

/** Creates the agent. When it stops, the images stay. */
export function createImageFolderAgent(
  deps: NodeAgentDeps & { readonly images: LoadedImages },
  options: ImageFolderOptions,
): NodeAgent {
  return nodeAgent(deps, { name: 'image-folder' }, (context) => {
    const setCondition = standingCondition(context, HOUSEKEEPING_FAULTS.images);
    const report = (message: string | undefined): void =>
      setCondition(message ? { status: 'True', reason: 'ImageArchiveFailed', message } : LOADED);
    let loader: ArchiveLoader | undefined;
    const watch = new FolderWatch(context, {
      name: 'image-folder',
      root: options.directory,
      names: ARCHIVE,
      async onFiles(files): Promise<void> {
        if (files.length === 0 && loader === undefined) return report(undefined);
        const { ArchiveLoader } = await import('./archive-loader.ts');
        loader ??= new ArchiveLoader({ ...context, images: deps.images, report }, options);
        const againMs = await loader.sync(files);
        if (againMs !== undefined) watch.scanWithin(againMs);
      },
      onError(error) {
        if (context.signal.aborted) return;
        const cause = `${options.directory} cannot be read: ${messageOf(error)}`;
        report(`${cause}; repair it, or name another folder with --images-dir`);
      },
    });
  });
}
