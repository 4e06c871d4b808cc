/** Archives of images with chosen layers. */

import { hash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { pack } from 'tar-stream';

/** Executable files by path. Equal files give the same layer. */
type Files = Readonly<Record<string, Buffer | string>>;

export const ARCHITECTURE = process.arch === 'arm64' ? 'arm64' : 'amd64';

/** Returns an archive like that of `docker save`, and the id of its image. A Buffer is a layer's tar. */
export async function layeredImage(
  name: string,
  contents: readonly (Files | Buffer)[],
  architecture: string = ARCHITECTURE,
  settings: object = {},
): Promise<{ readonly id: string; readonly archive: Buffer }> {
  const layers = await Promise.all(
    contents.map((one) => (Buffer.isBuffer(one) ? one : tarOf(one))),
  );
  const rootfs = { type: 'layers', diff_ids: layers.map(digestOf) };
  const config = JSON.stringify({ os: 'linux', architecture, config: settings, rootfs });
  const files = Object.fromEntries(layers.map((layer, at) => [`${at}/layer.tar`, layer]));
  const manifest = JSON.stringify([
    { Config: 'config.json', RepoTags: [name], Layers: Object.keys(files) },
  ]);
  return {
    id: digestOf(config),
    archive: await tarOf({ ...files, 'config.json': config, 'manifest.json': manifest }),
  };
}

export function tarOf(files: Files): Promise<Buffer> {
  const archive = pack();
  for (const [name, content] of Object.entries(files))
    archive.entry({ name, mode: 0o755, mtime: new Date(0) }, content);
  archive.finalize();
  return buffer(archive);
}

const digestOf = (bytes: Buffer | string): string => `sha256:${hash('sha256', bytes)}`;
