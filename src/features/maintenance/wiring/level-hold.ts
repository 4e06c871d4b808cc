/** Reads from the replicated state whether an Upgrade keeps the feature level from rising. */

import { resourcePrefix } from '../../../store/keys.ts';
import type { StoreReader } from '../../../store/types.ts';
import { holdsLevel, type Upgrade } from '../kinds/upgrades/upgrade.ts';

export function isLevelHeld(state: StoreReader): boolean {
  const stored = [...state.view(resourcePrefix('skein.io', 'upgrades')).values()];
  return stored.some((item) => holdsLevel(item.glance() as Upgrade));
}
