/** Reads from the replicated state whether an Upgrade keeps the feature level from rising. */

import { holdsLevel, type Upgrade } from '../features/maintenance/kinds/upgrades/upgrade.ts';
import { resourcePrefix } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';

export function isLevelHeld(state: StoreReader): boolean {
  const stored = [...state.view(resourcePrefix('skein.io', 'upgrades')).values()];
  return stored.some((item) => holdsLevel(item.glance() as Upgrade));
}
