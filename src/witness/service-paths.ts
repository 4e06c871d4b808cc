/** The units and files of a witness that systemd runs, and of its installer. */

export const WITNESS_UNIT = 'skein-witness.service';
/** The `StateDirectory` of that unit. */
export const WITNESS_DATA_DIR = '/var/lib/skein-witness';

/** The name of the installer's socket unit, service and state directory, and of the socket's group. */
export const INSTALLER = 'skein-witness-installer';
export const INSTALLER_SOCKET = `/run/${INSTALLER}.sock`;
/** The public keys whose packages the installer takes, one in each `*.pub`. Only root writes there. */
export const TRUSTED_KEYS_DIR = '/etc/skein/witness-keys';
/** Exists while the guard of an upgrade runs. */
export const GUARD_RUNTIME_DIR = '/run/skein-upgrade-guard';
