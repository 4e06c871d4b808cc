/** The number of a device, as /sys/dev/block and the files of cgroups write it. */

/** Returns `major:minor` for the field `dev` of a `stat`. */
export function deviceNumber(dev: number): string {
  return `${(dev >>> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 20) << 8)}`;
}
