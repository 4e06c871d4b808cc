/** What a replica takes from the listed features, for tests that compose parts of one. */

import { loadForReplica } from '../../src/extension/load.ts';
import { FEATURES } from '../../src/features/index.ts';

export const OF_FEATURES = await loadForReplica(FEATURES);

export const WHY = await OF_FEATURES.why();
