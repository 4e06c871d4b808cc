/**
 * Disconnects the NBD device of a replicated volume's session once the session's daemon has ended.
 * Without that, the requests that were in flight would wait forever, and with them the processes
 * that made them.
 */

import { NETLINK_GENERIC } from '../../../src/lib/linux/netlink.ts';
import { runScript } from './disk-script.ts';

/**
 * In the session's run directory. The file has the netlink message that disconnects the device, and
 * is emptied once that message is sent, because the device may then get another owner. The daemon
 * holds a lock on the file for as long as it lives.
 */
export const MESSAGE_FILE = 'disconnect';
/** In the session's run directory. The file has the name by which the kernel knows the session. */
export const BACKEND_FILE = 'backend';

/**
 * Argument: the session's run directory. The script waits for the daemon's end. It uses no file of
 * the Skein program, which may have been replaced by an older release in the meantime.
 */
export const DISCONNECT_SCRIPT = `
trap '' TERM
[ -e "$1/${MESSAGE_FILE}" ] || exit 0
exec 8< "$1/${MESSAGE_FILE}"
flock 8 || exit
if grep -qsxF -f "$1/${BACKEND_FILE}" /sys/block/nbd*/backend; then
  socat -u - SOCKET-SENDTO:16:3:${NETLINK_GENERIC}:x00000000000000000000 <&8 || exit
fi
: > /proc/self/fd/8`;

/** Does nothing if the session has no NBD device, or if the device is disconnected already. */
export function disconnectNbd(sessionDirectory: string): Promise<void> {
  return runScript('disconnect the NBD device', DISCONNECT_SCRIPT, [sessionDirectory]);
}
