/** What other features may import: the fleet reports when a site was last backed up. */

/** The name of the CustomResourceDefinition, by which clients address the kind. */
export const BACKUP_SCHEDULES = 'backupschedules.skein.io';
