/** Keeps the folder manual/ of a download site, which shows the manual of the newest release. */

import { globSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { runTool } from '../../package/stage.ts';
import { manualArchiveOf } from './build-manual.ts';

/** Unpacks the archive of the highest version. Does nothing if no release has a manual. */
export async function publishManual(folder: string): Promise<void> {
  const newest = globSync(`releases/*/${manualArchiveOf('*')}`, { cwd: folder })
    .sort(new Intl.Collator('en', { numeric: true }).compare)
    .at(-1);
  if (newest === undefined) return;
  const partial = join(folder, '.partial-manual');
  await rm(partial, { recursive: true, force: true });
  await mkdir(partial);
  await runTool('tar', [
    '--extract',
    `--file=${join(folder, newest)}`,
    `--directory=${partial}`,
    '--strip-components=1',
    // The files of all archives have the same time. With that time, a web server would tell
    // browsers that the pages of the previous release are still current.
    '--touch',
  ]);
  await rm(join(folder, 'manual'), { recursive: true, force: true });
  await rename(partial, join(folder, 'manual'));
}
