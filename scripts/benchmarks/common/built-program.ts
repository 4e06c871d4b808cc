/** The product as the packages contain it. */

import { bundle } from '../../lib/package/bundle.ts';

const ROOT = new URL('../../..', import.meta.url).pathname;

/** Builds dist/, and resolves with the path of its `skein`. */
export async function buildProgram(): Promise<string> {
  await bundle(ROOT, `${ROOT}dist`);
  return `${ROOT}dist/scripts/skein`;
}
