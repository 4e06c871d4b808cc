/**
 * Loads all of a node's modules once, to fill Node's compile cache. A node that starts with a warm
 * cache is ready sooner, and never loads the type-stripping compiler, which costs 20 MiB.
 *
 * The cache has a folder for each set of V8 flags, and scripts/skein gives a node other flags than
 * a short command. So this script runs a second time, with the flags of a node.
 */

import { flushCompileCache } from 'node:module';
import { runCommand } from '../../src/lib/linux/command.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { startConsensusThread } from '../../src/node/consensus-thread.ts';
import { launcherRuntime } from './launcher.ts';

const SECOND_RUN = 'second-run';
/** Only ends a hang. */
const DEADLINE_MS = 600_000;

await Promise.all([loadNode(), process.argv.includes(SECOND_RUN) || runWithFlagsOfNode()]);
process.exit(0);

async function loadNode(): Promise<void> {
  await import('../../src/cli/program.ts');
  await import('../../src/cli/run-node.ts');
  await import('../../src/node/node.ts');
  await import('../../src/node/replica.ts');
  await import('../../src/node/worker/worker.ts');
  // The consensus thread answers only after it has saved its own compiled code.
  await startConsensusThread({ log: silentLogger, logLevel: 'error' }).metrics();
  flushCompileCache();
}

async function runWithFlagsOfNode(): Promise<void> {
  const { flags } = await launcherRuntime();
  const args = [...flags, import.meta.filename, SECOND_RUN];
  await runCommand(process.execPath, args, { deadlineMs: DEADLINE_MS, env: process.env });
}
