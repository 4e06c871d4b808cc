/** The capabilities that Docker itself lacks, as on a node that is a container. */

import { readFile } from 'node:fs/promises';

/** Linux's capabilities, by number. */
const NAMES = `
  CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP LINUX_IMMUTABLE
  NET_BIND_SERVICE NET_BROADCAST NET_ADMIN NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE SYS_RAWIO
  SYS_CHROOT SYS_PTRACE SYS_PACCT SYS_ADMIN SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG
  MKNOD LEASE AUDIT_WRITE AUDIT_CONTROL SETFCAP MAC_OVERRIDE MAC_ADMIN SYSLOG WAKE_ALARM
  BLOCK_SUSPEND AUDIT_READ PERFMON BPF CHECKPOINT_RESTORE
  `
  .trim()
  .split(/\s+/);

/**
 * The kernel's capabilities that are missing from the bounding set of a sandbox's shim, which is
 * the parent of the process `pid`. None if the shim cannot be read. `proc`: default /proc.
 */
export async function withheldCapabilities(pid: number, proc = '/proc'): Promise<string[]> {
  const read = (path: string) => readFile(`${proc}/${path}`, 'utf8').catch(() => '');
  const shim = /^PPid:\s*(\d+)/m.exec(await read(`${pid}/status`))?.[1];
  const bounding = shim && /^CapBnd:\s*([0-9a-f]+)/m.exec(await read(`${shim}/status`))?.[1];
  if (!bounding) return [];
  const known = NAMES.slice(0, Number(await read('sys/kernel/cap_last_cap')) + 1);
  return known.filter((_, bit) => ((BigInt(`0x${bounding}`) >> BigInt(bit)) & 1n) === 0n);
}
