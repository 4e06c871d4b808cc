/**
 * The access log: lines of JSON. HAProxy writes them to a pipe, and drops them while that is full.
 * A reader that lives as long as HAProxy appends them to the file and rotates it.
 */

import { closeSync, constants, openSync } from 'node:fs';
import { join } from 'node:path';
import { koffi } from '../../../../src/lib/linux/ffi.ts';
import type { DaemonCommand } from '../../common/daemon.ts';

/** The size at which the file replaces its predecessor, `<file>.1`. */
const FILE_BYTES_MAX = 32 * 1024 * 1024;
const PIPE = 'access';
/** The pipe's size. It holds about 2,500 lines; a pipe of the default size holds 160. */
const PIPE_BYTES = 1024 * 1024;
const F_SETPIPE_SZ = 1031;

/**
 * The shell script that appends the pipe to the log file. `dd` copies whole blocks, which costs far
 * less than handling each line. When the file is full, `read` completes its last line; `read` fails
 * when HAProxy has exited, which ends the script. After an error, such as a full disk, the script
 * waits. `dd` runs under SCHED_BATCH, so a new line does not preempt HAProxy, and the blocks grow
 * with the load.
 */
const READER = `
batch=$(chrt --batch 0 echo chrt --batch 0)
while :; do
  busybox mkdir -p "\${ACCESS_LOG%/*}"
  room=$((${FILE_BYTES_MAX} - $(busybox stat -c %s "$ACCESS_LOG" || echo 0)))
  if [ $room -gt 0 ]; then
    $batch busybox dd bs=64k iflag=count_bytes count=$room >> "$ACCESS_LOG"
    code=$?
    IFS= read -r rest || exit
    [ $code = 0 ] || { busybox sleep 1; continue; }
    printf '%s\\n' "$rest" >> "$ACCESS_LOG"
  fi
  busybox mv -f "$ACCESS_LOG" "$ACCESS_LOG.1" || { read -r rest || exit; busybox sleep 1; }
done`;

/**
 * For busybox sh; the arguments are HAProxy's command. The reader must not be a child of HAProxy's
 * master, which waits for all its children before it exits.
 */
const WRAPPER = `
[ -p ${PIPE} ] || busybox mkfifo -m 600 ${PIPE} || exit
(
  umask 027
  ${READER} < ${PIPE} > /dev/null 2>&1 &
)
exec "$@" 3> ${PIPE}
`;

/**
 * Wraps `command` so that its file descriptor 3 is logged to `file`. The command's program and
 * `file` must be absolute paths.
 */
export function withAccessLog(command: DaemonCommand, file: string): DaemonCommand {
  const args = ['sh', '-c', WRAPPER, 'sh', command.program, ...command.args];
  return { program: 'busybox', package: 'busybox', args, env: { ACCESS_LOG: file } };
}

let fcntl: ((fd: number, command: number, value: number) => number) | undefined;

/** Enlarges the pipe of the HAProxy that runs in `directory`, as far as the kernel allows it. */
export function widenPipe(directory: string): void {
  fcntl ??= koffi.load(null).func('int fcntl(int fd, int command, int value)');
  const fd = openSync(join(directory, PIPE), constants.O_RDONLY | constants.O_NONBLOCK);
  fcntl(fd, F_SETPIPE_SZ, PIPE_BYTES);
  closeSync(fd);
}

/** A variable as a JSON string. The lengths keep the longest line below HAProxy's limit. */
const text = (variable: string, bytes: number): string =>
  `"%[var(txn.${variable}),bytes(0,${bytes}),json]"`;

const TIME = { time: '"%[date,utime(%FT%TZ)]"' };
const OUTCOME = {
  bytesReceived: '%U',
  bytesSent: '%B',
  connectMs: '%Tc',
  endpoint: '"%si:%sp"',
  retries: '"%rc"',
  termination: '"%ts"',
};

function logLines(fields: Readonly<Record<string, string>>): string[] {
  const pairs = Object.entries(fields).map(([name, value]) => `"${name}":${value}`);
  const format = `'{${pairs.join(',')}}'`;
  // Traffic is logged at the level `err`, which keeps HAProxy's own notices out of the file.
  return [
    'log fd@3 len 16384 format raw local0 err',
    `log-format ${format}`,
    `error-log-format ${format}`,
    'option log-separate-errors',
  ];
}

/** For frontends of TCP and TLS streams. */
export const STREAM_LOG_LINES = [
  ...logLines({
    ...TIME,
    client: '"%ci"',
    host: text('host', 253),
    durationMs: '%Tt',
    ...OUTCOME,
  }),
  'tcp-request content set-log-level err',
];

/** For HTTP frontends, before the request is changed. A malformed request has only `peer`. */
export const HTTP_LOG_LINES = [
  ...logLines({
    ...TIME,
    client: '"%[var(txn.client)]"',
    peer: '"%ci"',
    host: text('host', 253),
    method: text('logMethod', 32),
    path: text('logPath', 1024),
    status: '%ST',
    durationMs: '%Ta',
    responseMs: '%Tr',
    ...OUTCOME,
    source: text('source', 400),
    requestId: text('logId', 128),
  }),
  'http-request set-log-level err',
  'http-request set-var(txn.logMethod) method,concat()',
  'http-request set-var(txn.logPath) path',
  'http-request set-var(txn.logId) req.fhdr(x-request-id)',
];

/** After the route is known. A shortcut or the script sets the source of routes that are not plain. */
export const LOG_SOURCE_LINES = [
  'http-request set-var(txn.source) var(req.route),field(2,|),b64dec',
];
