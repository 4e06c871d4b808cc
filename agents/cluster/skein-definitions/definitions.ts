/** The definitions of Skein's own kinds. They are loaded only to be written. */

import { ALERT_RECEIVER_DEFINITION } from '../../../src/features/alerts/kinds/definition.ts';
import {
  BACKUP_RUN_DEFINITION,
  BACKUP_SCHEDULE_DEFINITION,
} from '../../../src/features/backups/kinds/definitions.ts';
import { RESTORE_DEFINITION } from '../../../src/features/backups/kinds/restore-definition.ts';
import {
  CERTIFICATE_ISSUER_DEFINITION,
  TLS_CERTIFICATE_DEFINITION,
} from '../../../src/features/certificates/kinds/definitions.ts';
import { BUNDLE_DEFINITION } from '../../../src/features/fleet/kinds/bundle-definition.ts';
import { BUNDLE_REVISION_DEFINITION } from '../../../src/features/fleet/kinds/bundle-revision.ts';
import { HUB_DEFINITION } from '../../../src/features/fleet/kinds/hub-definition.ts';
import { SITE_BUNDLE_DEFINITION } from '../../../src/features/fleet/kinds/site-bundle-definition.ts';
import { SITE_DEFINITION } from '../../../src/features/fleet/kinds/site-definition.ts';
import { REBOOT_POLICY_DEFINITION } from '../../../src/features/maintenance/kinds/reboots/definition.ts';
import {
  UPGRADE_DEFINITION,
  UPGRADE_KEY_DEFINITION,
} from '../../../src/features/maintenance/kinds/upgrades/definitions.ts';
import { REPLICATED_VOLUME_DEFINITION } from '../../../src/resources/storage/replicated/definition.ts';

export const DEFINITIONS = {
  ReplicatedVolume: REPLICATED_VOLUME_DEFINITION,
  UpgradeKey: UPGRADE_KEY_DEFINITION,
  Upgrade: UPGRADE_DEFINITION,
  Restore: RESTORE_DEFINITION,
  CertificateIssuer: CERTIFICATE_ISSUER_DEFINITION,
  TLSCertificate: TLS_CERTIFICATE_DEFINITION,
  BackupRun: BACKUP_RUN_DEFINITION,
  BackupSchedule: BACKUP_SCHEDULE_DEFINITION,
  BundleRevision: BUNDLE_REVISION_DEFINITION,
  SiteBundle: SITE_BUNDLE_DEFINITION,
  Bundle: BUNDLE_DEFINITION,
  RebootPolicy: REBOOT_POLICY_DEFINITION,
  AlertReceiver: ALERT_RECEIVER_DEFINITION,
  Site: SITE_DEFINITION,
  Hub: HUB_DEFINITION,
};
