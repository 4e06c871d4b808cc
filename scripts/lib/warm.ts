/**
 * Loads everything a node consists of once, so that compiled code is in the cache: a node that starts with a warm
 * cache is ready sooner, and never loads the compiler that strips types, which costs 20 MiB.
 */

import { flushCompileCache } from 'node:module';
import { silentLogger } from '../../src/lib/logger.ts';
import { startConsensusThread } from '../../src/node/consensus-thread.ts';

await import('../../src/cli/program.ts');
await import('../../src/cli/run-node.ts');
await import('../../src/node/node.ts');
await import('../../src/node/replica.ts');
await import('../../src/node/worker/worker.ts');
// The thread answers once it has saved its own code.
await startConsensusThread({ log: silentLogger, logLevel: 'error' }).metrics();
flushCompileCache();
process.exit(0);
