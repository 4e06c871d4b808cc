/** The manual and the top-level pages, which every package carries. */

import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import manifest from '../../../package.json' with { type: 'json' };

/** Paths from the checkout's root. package.json lists them, for an installation from a git URL. */
const DOCUMENTS = manifest.files.filter((path) => path !== 'dist');

/** Copies the documents from the checkout `root` into `folder`. Links between them stay valid. */
export async function copyDocuments(root: string, folder: string): Promise<void> {
  for (const path of DOCUMENTS) await cp(join(root, path), join(folder, path), { recursive: true });
}
