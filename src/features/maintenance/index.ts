/**
 * The parts of upgrades that other features may use. This module loads schemas, so import it only
 * on first use.
 */

export { checkPackages, namePrefixOf, uploadPackages } from './cli/package-files.ts';
export {
  describeWindow,
  isWindowOpen,
  type MaintenanceWindow,
  WINDOW_SCHEMA,
} from './kinds/maintenance-window.ts';
export { HUB_UNDO_ANNOTATION, WITNESS_NOT_UPGRADED } from './kinds/phases.ts';
export type { Upgrade } from './kinds/upgrade.ts';
export { omissionOf, UPGRADE_RULES } from './kinds/upgrade-health.ts';
export { Refusal } from './node/upgrades/machine.ts';
export { PackageStore } from './node/upgrades/package-store.ts';
export type { Installers } from './protocol/installer.ts';
export { installersOf } from './wiring/installers.ts';
