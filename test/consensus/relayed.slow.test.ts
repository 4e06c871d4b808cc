/** Runs the tests of consensus with the state machine in another thread. */

import { relay } from '../support/consensus-cluster.ts';

relay.on = true;
await import('./cluster.test.ts');
