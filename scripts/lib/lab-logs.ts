/** Saves the logs of a lab, which are deleted when the lab goes down. */

import { copyFile, glob, mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { labRoot } from '../../src/lab/index.ts';

/** Copies the logs of all hosts of the lab `name` to a new directory, and returns its path. */
export async function keepLabLogs(name: string): Promise<string> {
  const [cwd, kept] = [`${labRoot()}/${name}`, await mkdtemp(`${tmpdir()}/skein-${name}-`)];
  for await (const file of glob('*/*.log', { cwd })) {
    await copyFile(`${cwd}/${file}`, `${kept}/${file.replace('/', '-')}`);
  }
  return kept;
}
