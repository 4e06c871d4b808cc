/** Runs the mesh's tests on a mesh that runs in another thread than its user. */

import { relay } from './support.ts';

relay.on = true;
await import('./streams.test.ts');
await import('./requests.test.ts');
await import('./join.test.ts');
await import('./container-tunnel.test.ts');
await import('./on-demand.test.ts');
await import('./circuit.test.ts');
