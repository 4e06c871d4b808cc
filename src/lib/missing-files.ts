/** For files that may be missing. */

import { access } from 'node:fs/promises';

/** False also for a link that leads nowhere, and for a path that this user cannot reach. */
export function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}

/** A handler for `catch`: returns `fallback` for ENOENT and throws any other error. */
export function ifMissing<T>(fallback: T): (error: NodeJS.ErrnoException) => T {
  return (error) => {
    if (error.code !== 'ENOENT') throw error;
    return fallback;
  };
}
