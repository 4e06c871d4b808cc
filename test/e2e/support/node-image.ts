/** Builds an image with Node and one program: for pods that need more than busybox. */

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { stripTypeScriptTypes } from 'node:module';
import { promisify } from 'node:util';
import { buildImageArchive, type ImageFile } from '../../../src/lab/image-archive.ts';

const run = promisify(execFile);

/**
 * Returns a docker-archive of the image `reference` that runs the TypeScript module at `program`,
 * which may import only Node's own modules.
 */
export async function buildNodeImage(reference: string, program: string | URL): Promise<Buffer> {
  // Otherwise every start in a pod would load TypeScript's compiler.
  const script = stripTypeScriptTypes(await readFile(program, 'utf8'));
  const files: ImageFile[] = [
    ...(await programFiles({ 'bin/node': process.execPath })),
    { path: 'program.mjs', content: Buffer.from(script) },
  ];
  const command = ['/bin/node', '/program.mjs'];
  return buildImageArchive([
    { reference, files, directories: ['tmp', 'proc', 'sys', 'dev', 'etc'], command },
  ]);
}

/** Returns programs of this machine, keyed by their paths in an image, with their libraries. */
export async function programFiles(programs: Record<string, string>): Promise<ImageFile[]> {
  const { stdout } = await run('ldd', Object.values(programs));
  const sources = new Map(Object.entries(programs));
  for (const [, path = ''] of stdout.matchAll(/(\/\S+) \(0x/g)) sources.set(path.slice(1), path);
  return Promise.all(
    [...sources].map(async ([path, from]) => ({
      path,
      content: await readFile(from),
      mode: 0o755,
    })),
  );
}
