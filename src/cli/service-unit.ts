/** The systemd units of a node and of a witness, and when `skein up` leaves them to systemd. */

import { existsSync, readFileSync } from 'node:fs';
import { isatty } from 'node:tty';
import { fileURLToPath } from 'node:url';
import { hasSystemd } from '../host/node-process.ts';
import { GROUP_WEIGHT, OOM_SCORE_ADJUST, PROTECTED_MIB } from '../host/own-priority.ts';
import {
  INSTALLER,
  INSTALLER_SOCKET,
  TRUSTED_KEYS_DIR,
  WITNESS_DATA_DIR,
  WITNESS_UNIT,
} from '../witness/service-paths.ts';

/** The path of this `skein` program. */
export const PROGRAM = fileURLToPath(new URL('../../scripts/skein', import.meta.url));
/** The path of the `skein` program in the Debian package and the rpm. */
export const PACKAGED_PROGRAM = '/usr/lib/skein/scripts/skein';
/** Holds the token while `skein join` waits for the service. */
export const JOIN_TOKEN_FILE = '/run/skein-join-token';

/**
 * True if `skein up` starts a service by default. It does so only if it was installed from the
 * Debian package or the rpm, the machine has systemd, and it runs at a terminal. A script that
 * starts a node expects the node to be its child process.
 */
export function isServiceDefault(): boolean {
  return PROGRAM === PACKAGED_PROGRAM && hasSystemd() && [0, 1, 2].every(isatty);
}

/** In the service: the token that `skein join` has left for it, if any. */
export function pendingJoinToken(): string | undefined {
  const file = process.env['SKEIN_JOIN_TOKEN_FILE'];
  return file && existsSync(file) ? readFileSync(file, 'utf8') : undefined;
}

/**
 * Returns the text of the unit (systemd.service(5)) that runs `program up`; `program` is an
 * absolute path. Settings come from the configuration file. A failed node is restarted without
 * limit, and its log has the reason.
 *
 * The unit does not want containerd.service, which a machine with Docker may have disabled on
 * purpose. A node on containerd relies on that service being enabled.
 *
 * Only percent signs in the path are escaped: systemd expands nothing else in a program's path, and
 * refuses a path with quotes or backslashes.
 */
export function serviceUnit(program: string): string {
  return `[Unit]
Description=Skein node
Wants=network-online.target docker.service
# At a shutdown of the machine the node stops its pods, and needs these until then.
After=network-online.target docker.service containerd.service dbus.service
StartLimitIntervalSec=0

[Service]
# The default type, which has no start timeout: a small board takes minutes to start a node.
Type=simple
ExecStart="${program.replaceAll('%', '%%')}" up
Environment=SKEIN_JOIN_TOKEN_FILE=${JOIN_TOKEN_FILE}
Restart=always
RestartSec=2
# Containers are not of this service: they go on while it is stopped.
KillMode=mixed
TimeoutStopSec=40
# The node arms systemd's watchdog, and asks for more time when it stops its pods.
NotifyAccess=main
LimitNOFILE=1048576
TasksMax=infinity
# Beside all slices instead of in one of them, so that the weights below count against pods and whatever else runs here.
Slice=-.slice
CPUWeight=${GROUP_WEIGHT}
IOWeight=${GROUP_WEIGHT}
# When memory runs out, pods go first; until then the node's own stays where it is, for a heartbeat cannot wait for a disk.
OOMScoreAdjust=${OOM_SCORE_ADJUST}
MemoryLow=${PROTECTED_MIB}M
MemorySwapMax=0

[Install]
WantedBy=multi-user.target
`;
}

/**
 * As `serviceUnit`, for a witness. A witness reads no configuration file: it saves its settings
 * with each site (a cluster that it serves).
 */
export function witnessUnit(program: string): string {
  const isPackaged = program === PACKAGED_PROGRAM;
  const needed = `network-online.target${isPackaged ? ` ${INSTALLER}.socket` : ''}`;
  return `[Unit]
Description=Skein witness
Wants=${needed}
After=${needed}
StartLimitIntervalSec=0

[Service]
ExecStart="${program.replaceAll('%', '%%')}" up --witness --foreground --data-dir ${WITNESS_DATA_DIR}
Restart=always
RestartSec=2
# The witness arms systemd's watchdog.
NotifyAccess=main
# A user of its own, which can write only these two directories.
DynamicUser=yes${isPackaged ? `\nSupplementaryGroups=${INSTALLER}` : ''}
StateDirectory=skein-witness
StateDirectoryMode=0700
CacheDirectory=skein-witness
Environment=NODE_COMPILE_CACHE=/var/cache/skein-witness
CapabilityBoundingSet=
PrivateDevices=yes
ProtectKernelTunables=yes
ProtectControlGroups=yes
RestrictNamespaces=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
LimitNOFILE=65536
LimitCORE=0

[Install]
WantedBy=multi-user.target
`;
}

/** The Debian package's files for the installer of a witness, by their paths below /usr/lib. */
export const WITNESS_INSTALLER_FILES = {
  'sysusers.d/skein.conf': `g ${INSTALLER} -\n`,
  [`systemd/system/${INSTALLER}.socket`]: `[Unit]
Description=Socket of the installer of the Skein witness

[Socket]
ListenStream=${INSTALLER_SOCKET}
SocketGroup=${INSTALLER}
SocketMode=0660
RemoveOnStop=yes
`,
  [`systemd/system/${INSTALLER}.service`]: `[Unit]
Description=Installer of the Skein witness
ConditionPathExistsGlob=${TRUSTED_KEYS_DIR}/*.pub
# So both always run the same version.
PartOf=${WITNESS_UNIT}
StartLimitIntervalSec=0

[Service]
ExecStart=${PACKAGED_PROGRAM} witness installer
StateDirectory=${INSTALLER}
StateDirectoryMode=0700
RestrictAddressFamilies=AF_UNIX AF_NETLINK
NoNewPrivileges=yes
ProtectHome=yes
`,
};
