/** Keeps a program that walks an untrusted tree by paths from being led out of it by symbolic links. */

/**
 * The command leaves the private mount namespace at once, since that namespace would keep all
 * volumes mounted. File descriptor 3 keeps the one bind mount alive.
 */
const SCRIPT = `mount -n --bind -o "$0,nosymfollow,nodev" -- "$1" "$1" && exec 3<"$1" && shift &&
  exec nsenter --mount=/proc/$PPID/ns/mnt env --chdir=/proc/self/fd/3 PWD=/proc/self/cwd "$@"`;

/**
 * The prefix that runs a command in a private mount of `directory`, in which no link is followed,
 * no device is opened and nothing else is mounted. Needs root and Linux 5.10.
 */
export function withoutLinks(directory: string, access: 'ro' | 'rw'): string[] {
  return ['unshare', '--mount', 'sh', '-c', SCRIPT, access, directory];
}
