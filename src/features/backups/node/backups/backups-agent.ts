/**
 * The backup agent of a node. At its start it only checks for pending post hooks and leftover
 * scratch volumes. The task code is loaded with the first order, or if a post hook is pending.
 */

import { readdir } from 'node:fs/promises';
import {
  type NodeAgent,
  type NodeAgentDeps,
  nodeAgent,
} from '../../../../../agents/node/common/node-agent.ts';
import { ifMissing } from '../../../../lib/missing-files.ts';
import type { BackupOrder, BackupReport, BackupSource } from '../../protocol/backup-orders.ts';
import { type BackupPorts, type Bytes, hooksDirectory } from './ports.ts';
import { removeLeftovers } from './scratch-volume.ts';
import type { TaskRunner } from './task-runner.ts';

export type BackupsAgent = {
  readonly agent: NodeAgent;
  /**
   * Starts or joins the order's task. Resolves when it ends, or with `working` after a few seconds.
   */
  obey(order: BackupOrder, signal: AbortSignal): Promise<BackupReport>;
  /** Streams a volume or image of this node as a tar archive. Throws if it is incomplete. */
  archive(source: BackupSource, signal: AbortSignal): Bytes;
};

/** Creates the agent, and starts nothing. */
export function createBackupsAgent(deps: NodeAgentDeps, ports: BackupPorts): BackupsAgent {
  const agent = nodeAgent(deps, { name: 'backups' }, async (context) => {
    const owed = await readdir(hooksDirectory(ports)).catch(ifMissing([]));
    context.background(removeLeftovers(ports));
    let runner: Promise<TaskRunner> | undefined;
    const load = (): Promise<TaskRunner> => {
      if (runner !== undefined) return runner;
      runner = import('./task-runner.ts').then(
        (module) => new module.TaskRunner(context, ports, owed),
      );
      context.background(runner);
      return runner;
    };
    if (owed.length > 0) void load();
    return load;
  });
  return {
    agent,
    obey: (order, signal) => agent.ask(async (load) => (await load()).obey(order), signal),
    async *archive(source, signal) {
      if ('image' in source) return yield* ports.saveImage(source.image, signal);
      const { archiveVolume } = await import('./open-volume.ts');
      yield* archiveVolume(ports, source, signal);
    },
  };
}
