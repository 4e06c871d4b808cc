/**
 * Finds a package among the replicas and has it copied to more of them, with the same installer
 * requests that an Upgrade uses.
 */

import { COPIES } from './decide-images.ts';
import type { ArtifactPorts } from './ports.ts';

export type PackageCopies = {
  readonly holders: readonly string[];
  /** The replicas that have not answered. */
  readonly silent: readonly string[];
};

/**
 * Returns the replicas that have the package now. If there are any, tells others to fetch it until
 * `COPIES` replicas would have it.
 */
export async function spreadPackage(
  { packages: { installers }, replicas }: ArtifactPorts,
  digest: string,
  signal: AbortSignal,
): Promise<PackageCopies> {
  const answers = await Promise.all(
    replicas().map(async (node) => {
      const report = await installers
        .send(node, { action: 'report' }, signal)
        .catch(() => undefined);
      return { node, has: report?.packages.includes(digest) };
    }),
  );
  const those = (has: boolean | undefined) =>
    answers.flatMap((one) => (one.has === has ? one.node : []));
  const holders = those(true);
  if (holders.length > 0) {
    const order = { action: 'fetch', digest, from: holders } as const;
    const takers = those(false).slice(0, Math.max(0, COPIES - holders.length));
    await Promise.allSettled(takers.map((node) => installers.send(node, order, signal)));
  }
  return { holders, silent: those(undefined) };
}
