/** How scripts/skein runs Node, for scripts that run parts of the product without it. */

import { readFile } from 'node:fs/promises';

export type Runtime = {
  readonly flags: readonly string[];
  /** To be added to the environment. */
  readonly env: NodeJS.ProcessEnv;
};

const LAUNCHER = new URL('../skein', import.meta.url);

/**
 * Returns the flags and variables for a machine with more than 1 GiB of memory. Throws if the
 * launcher has changed so that its flags are not found.
 */
export async function launcherRuntime(): Promise<Runtime> {
  const text = await readFile(LAUNCHER, 'utf8');
  const flags = ['heap', 'code'].flatMap((name) => {
    const value = new RegExp(`^${name}='?(--[^'\n]*)'?$`, 'm').exec(text)?.[1];
    if (value !== undefined) return value.split(' ');
    throw new Error(`the flags of Node in ${name}= were not found in scripts/skein`);
  });
  const settings = text.matchAll(/^export (\w+)="\$\{\w+:-(\d+)\}"$/gm);
  return {
    flags,
    env: Object.fromEntries([...settings].map(([, name = '', value = '']) => [name, value])),
  };
}
