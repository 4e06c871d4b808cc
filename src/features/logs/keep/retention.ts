/** Chooses which kept files to delete. Pure. */

import { appendTo } from '../../../lib/append-to.ts';

export type Weighed = {
  readonly namespace: string;
  /** When the file's container ended. */
  readonly endedAtMs: number;
  /**
   * The file's position in its container's rotation. 0 is the newest; higher ones are deleted
   * first.
   */
  readonly age: number;
  readonly bytes: number;
};

/**
 * Each file counts as at least `bytesMax / FILES_MAX` bytes. That limits the number of small files,
 * and shares that number among namespaces in the same way as the space.
 */
export const FILES_MAX = 8192;

/**
 * Returns the files to delete so that the rest fits into `bytesMax`. Each is the oldest file of the
 * namespace that uses the most at that point, so a namespace within an equal share loses nothing.
 */
export function decideDrops<T extends Weighed>(files: readonly T[], bytesMax: number): T[] {
  const weightOf = ({ bytes }: T) => Math.max(bytes, bytesMax / FILES_MAX);
  // Drop a file that exceeds the limit by itself first, so that it does not push out the others.
  const drops = files.filter(({ bytes }) => bytes > bytesMax);
  const fitting = files.filter(({ bytes }) => bytes <= bytesMax);
  let excess = fitting.reduce((sum, file) => sum + weightOf(file), 0) - bytesMax;
  if (excess <= 0) return drops;
  for (const file of dropOrder(fitting, weightOf)) {
    if (excess <= 0) break;
    drops.push(file);
    excess -= weightOf(file);
  }
  return drops;
}

/**
 * Sorts the files in the order of deletion. A file's rank is its own weight plus that of all newer
 * files of its namespace, and the highest rank is deleted first.
 */
export function dropOrder<T extends Weighed>(
  files: readonly T[],
  weightOf = (file: T): number => file.bytes,
): T[] {
  const byNamespace = new Map<string, T[]>();
  for (const file of files) appendTo(byNamespace, file.namespace, file);
  const ranked = [...byNamespace.values()].flatMap((own) => {
    let held = 0;
    own.sort((a, b) => b.endedAtMs - a.endedAtMs || a.age - b.age);
    return own.map((file) => {
      held += weightOf(file);
      return { file, held };
    });
  });
  return ranked.sort((a, b) => b.held - a.held).map(({ file }) => file);
}
