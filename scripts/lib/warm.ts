/**
 * Loads all of a node's modules once, to fill Node's compile cache. A node that starts with a warm
 * cache is ready sooner, and never loads the type-stripping compiler, which costs 20 MiB.
 */

import { flushCompileCache } from 'node:module';
import { silentLogger } from '../../src/lib/logger.ts';
import { startConsensusThread } from '../../src/node/consensus-thread.ts';

await import('../../src/cli/program.ts');
await import('../../src/cli/run-node.ts');
await import('../../src/node/node.ts');
await import('../../src/node/replica.ts');
await import('../../src/node/worker/worker.ts');
// The consensus thread answers only after it has saved its own compiled code.
await startConsensusThread({ log: silentLogger, logLevel: 'error' }).metrics();
flushCompileCache();
process.exit(0);
