/** Scales limits of time that is spent computing to the machine that runs the test. */

/** What `slowness` spends on the machine for which the limits are stated (AMD EPYC, idle). */
const REFERENCE_MS = 30;

const DOCUMENT = JSON.stringify(
  Object.fromEntries(Array.from({ length: 50_000 }, (_, n) => [`key-${n}`, `value ${n}`])),
);

/** How many times as slow as the reference this machine's processors are now; at least 1. */
export function slowness(): number {
  const before = process.threadCpuUsage();
  JSON.stringify(JSON.parse(DOCUMENT));
  const { user, system } = process.threadCpuUsage(before);
  return Math.max(1, (user + system) / 1000 / REFERENCE_MS);
}
