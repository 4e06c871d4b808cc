/** Installs the definitions of Skein's own kinds, unless they exist. */

import { ALERT_RECEIVERS } from '../../../src/features/alerts/kinds/alert-receiver.ts';
import { BACKUP_RUNS } from '../../../src/features/backups/kinds/backup-run.ts';
import { BACKUP_SCHEDULES } from '../../../src/features/backups/kinds/backup-schedule.ts';
import { RESTORES } from '../../../src/features/backups/kinds/restore.ts';
import {
  CERTIFICATE_ISSUERS,
  TLS_CERTIFICATES,
} from '../../../src/features/certificates/kinds/kinds.ts';
import { BUNDLES } from '../../../src/features/fleet/kinds/bundle.ts';
import { HUBS } from '../../../src/features/fleet/kinds/hub.ts';
import { SITES } from '../../../src/features/fleet/kinds/site.ts';
import { BUNDLE_REVISIONS, SITE_BUNDLES } from '../../../src/features/fleet/kinds/site-bundle.ts';
import { REBOOT_POLICIES } from '../../../src/features/maintenance/kinds/reboots/reboot-policy.ts';
import {
  UPGRADE_KEYS,
  UPGRADES,
} from '../../../src/features/maintenance/kinds/upgrades/upgrade.ts';
import { REPLICATED_VOLUMES } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { API_SERVER } from '../../common/identity.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';
import { type PreinstallOptions, preinstall } from '../common/preinstall.ts';

/** Counts the released changes of the definitions. */
export const REVISION = 2;

const NAME = 'skein-definitions';
/** The name of each kind's definition. */
const KINDS = {
  ReplicatedVolume: REPLICATED_VOLUMES,
  UpgradeKey: UPGRADE_KEYS,
  Upgrade: UPGRADES,
  Restore: RESTORES,
  CertificateIssuer: CERTIFICATE_ISSUERS,
  TLSCertificate: TLS_CERTIFICATES,
  BackupRun: BACKUP_RUNS,
  BackupSchedule: BACKUP_SCHEDULES,
  BundleRevision: BUNDLE_REVISIONS,
  SiteBundle: SITE_BUNDLES,
  Bundle: BUNDLES,
  RebootPolicy: REBOOT_POLICIES,
  AlertReceiver: ALERT_RECEIVERS,
  Site: SITES,
  Hub: HUBS,
};

/** Creates the controller. */
export function createSkeinDefinitionsController(deps: ControllerDeps, options: PreinstallOptions) {
  const load = async (kind: keyof typeof KINDS) =>
    (await import('./definitions.ts')).DEFINITIONS[kind];
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, (context) =>
    preinstall(context, { ...options, name: NAME, revision: REVISION, kinds: KINDS, load }),
  );
}
