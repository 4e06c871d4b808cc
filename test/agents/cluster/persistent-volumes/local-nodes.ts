/** Fake nodes that make volumes for real, each below a directory of its own. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import type { Test } from 'tap';
import { localVolumes } from '../../../../agents/node/volumes/local-provisioner.ts';
import type { AnyRef } from '../../../../src/actors/types.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { FakeNodes, node, type TestCluster } from '../support.ts';

/** Registers nodes that run pods and make volumes; resolves with the directory above all of theirs. */
export async function startLocalNodes(
  t: Test,
  cluster: TestCluster,
  names: readonly string[],
): Promise<{
  readonly nodes: FakeNodes;
  readonly directory: string;
  /** Ends what makes and deletes volumes on a node. */
  readonly stop: (name: string) => Promise<void>;
}> {
  const directory = await mkdtemp(`${tmpdir()}/skein-volumes-`);
  t.teardown(() => rm(directory, { recursive: true, force: true }));
  const nodes = new FakeNodes(cluster);
  await nodes.register(...names.map((name) => node(name)));
  const { client, clock, random, system } = cluster;
  const provisioners = new Map<string, AnyRef>();
  for (const nodeName of names) {
    const options = { nodeName, root: `${directory}/${nodeName}` };
    const behaviour = localVolumes({ client, clock, random, log: silentLogger }, options);
    provisioners.set(nodeName, system.spawn(behaviour, { name: `local-volumes-${nodeName}` }));
  }
  const stop = async (name: string) => {
    const provisioner = provisioners.get(name);
    if (provisioner !== undefined) await system.stop(provisioner);
  };
  return { nodes, directory, stop };
}

/** Long in virtual time, as programs that delete files take real time. */
export const WHILE_DELETING_MS = 900_000;
