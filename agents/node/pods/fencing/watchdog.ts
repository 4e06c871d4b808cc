/**
 * Watchdogs: one small process per pod with a fencing lease, which kills the pod's cgroup after a
 * deadline. It outlives the node's process and does not need Docker.
 */

import {
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import {
  access,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rm,
  rmdir,
  writeFile,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { LEAVE_CGROUP_SCRIPT } from '../../../../src/lib/linux/leave-cgroup.ts';
import { ifMissing } from '../../../../src/lib/missing-files.ts';
import { groupPath, podGroup, rootGroup } from '../cgroups/tree.ts';

export type LeasedPod = { readonly namespace: string; readonly name: string; readonly uid: string };

/** The part of fencing that survives the node's process. */
export interface Watchdogs {
  /** The clock of deadlines: the same for all processes, never set, running during suspend. */
  nowMs(): number;
  /** The pods for which `ensure` was called but not `forget`. Survives a power failure. */
  recorded(): Promise<readonly LeasedPod[]>;
  setDeadline(pod: LeasedPod, deadlineMs: number): void;
  /**
   * Starts the pod's watchdog unless it is running, and records the pod on disk. A watchdog that
   * has no deadline kills the pod at once.
   */
  ensure(pod: LeasedPod): Promise<void>;
  /** False also for a watchdog that is about to end. */
  isRunning(pod: LeasedPod): boolean;
  stop(pod: LeasedPod): void;
  forget(pod: LeasedPod): Promise<void>;
}

export type WatchdogOptions = {
  /** The pod agent's directory; records are in `fencing` below it. */
  readonly root: string;
  /** The node's --cgroup-root. */
  readonly cgroupRoot: string;
  /** On a tmpfs. Default /run/skein-fencing. */
  readonly runDirectory?: string;
};

/**
 * The watchdog of one pod, for busybox sh. It exits with 0 once its loop runs in the background.
 * The loop uses only builtins, so it needs neither a free process id nor the disk. It waits by
 * reading from a FIFO that stays empty.
 * $1 is its directory, with the files `deadline` (hundredths of a second since boot), `cgroups`
 * (one directory per line) and `pid`. The loop ends when that directory is removed. It also ends
 * after SIGTERM once the cgroups are empty, because at a power-off systemd waits for every process.
 * Before it ends for SIGTERM it empties `pid`, so that the node starts no more containers, and then
 * checks the cgroups again. A container start that the node had already allowed either has its
 * sandbox in those cgroups, which keeps the loop running, or fails.
 */
const WATCHDOG_SCRIPT = `
set -e
cd "$1"
trap '' HUP INT TERM
${LEAVE_CGROUP_SCRIPT}
[ -p timer ] || busybox mkfifo timer
exec 3<> timer
set +e
echo -1000 2> /dev/null > /proc/self/oom_score_adj
# Not every build of busybox takes fractions of a second.
period=0.25
[ -z "$(read -t 0.01 none 2>&1 <&3)" ] || period=1

kill_cgroup() {
  [ -d "$1" ] || return
  [ -e "$1/cgroup.kill" ] && echo 1 > "$1/cgroup.kill" && return
  while read -r pid; do
    [ "$pid" -gt 1 ] && kill -KILL "$pid"
  done < "$1/cgroup.procs"
  for child in "$1"/*/ "$1"/.[!.]*/ "$1"/..?*/; do kill_cgroup "$child"; done
}

# A list of processes that cannot be opened counts as not empty.
is_empty() {
  [ -d "$1" ] || return 0
  { ! read -r pid; } < "$1/cgroup.procs" || return 1
  for child in "$1"/*/ "$1"/.[!.]*/ "$1"/..?*/; do is_empty "$child" || return 1; done
}

all_empty() {
  while read -r cgroup; do is_empty "$cgroup" || return 1; done < cgroups
}

guard() {
  state=guarding
  trap 'trap "" TERM; state=terminated' TERM
  while [ -p timer ]; do
    before=$state
    deadline=0
    read -r deadline < deadline
    IFS='. ' read -r seconds hundredths idle < /proc/uptime
    # The signal may have cut a read short, which would look like an expiry.
    [ $state = $before ] || continue
    if ! [ "$seconds$hundredths" -lt "$deadline" ]; then
      while read -r cgroup; do kill_cgroup "$cgroup"; done < cgroups
    fi
    [ $state = terminated ] && all_empty && true > pid && state=withdrawn
    [ $state = withdrawn ] && all_empty && return
    read -t $period none <&3
  done
}

exec < /dev/null > /dev/null 2>&1
guard &
echo $! > pid
`;

const UPTIME_BYTES_MAX = 32;
/** /proc/uptime stays open, so that a process without free descriptors can still read the clock. */
let uptimeFile: number | undefined;

/**
 * The machine's watchdogs. Files in /run and /proc are accessed synchronously: a renewal must not
 * queue in the thread pool behind a slow disk.
 */
export class ProcessWatchdogs implements Watchdogs {
  readonly #records: string;
  readonly #cgroupRoot: string;
  readonly #runDirectory: string;
  readonly #uptime: number;
  /** Uids for which this process has written the record and the list of cgroups. */
  readonly #prepared = new Set<string>();

  constructor({ root, cgroupRoot, runDirectory = '/run/skein-fencing' }: WatchdogOptions) {
    this.#records = join(root, 'fencing');
    this.#cgroupRoot = cgroupRoot;
    this.#runDirectory = runDirectory;
    uptimeFile ??= openSync('/proc/uptime', 'r');
    this.#uptime = uptimeFile;
  }

  nowMs(): number {
    const text = Buffer.alloc(UPTIME_BYTES_MAX);
    readSync(this.#uptime, text, { position: 0 });
    return Number.parseFloat(text.toString('latin1')) * 1000;
  }

  async recorded(): Promise<readonly LeasedPod[]> {
    const files = await readdir(this.#records).catch(ifMissing([]));
    const uids = files.filter((file) => !file.endsWith('.new'));
    const read = async (uid: string) =>
      JSON.parse(await readFile(join(this.#records, uid), 'utf8')) as LeasedPod;
    return Promise.all(uids.map(read));
  }

  setDeadline(pod: LeasedPod, deadlineMs: number): void {
    this.#write(pod, 'deadline', [String(Math.floor(deadlineMs / 10))]);
  }

  async ensure(pod: LeasedPod): Promise<void> {
    const directory = this.#directoryOf(pod);
    if (this.#prepared.has(pod.uid) && isRunning(directory)) return;
    this.#write(pod, 'cgroups', await cgroupsOf(pod.uid, this.#cgroupRoot));
    if (!isRunning(directory)) {
      this.#write(pod, 'watchdog', [WATCHDOG_SCRIPT]);
      await runCommand('busybox', ['setsid', 'busybox', 'sh', `${directory}/watchdog`, directory]);
    }
    await this.#record(pod);
    this.#prepared.add(pod.uid);
  }

  isRunning(pod: LeasedPod): boolean {
    return isRunning(this.#directoryOf(pod));
  }

  stop(pod: LeasedPod): void {
    this.#prepared.delete(pod.uid);
    // Synchronous, so that no deadline is written meanwhile. The directory holds only files.
    const directory = this.#directoryOf(pod);
    if (!existsSync(directory)) return;
    for (const name of readdirSync(directory)) rmSync(join(directory, name), { force: true });
    rmdirSync(directory);
  }

  /** Stops the recorded watchdogs, and removes their common directory if it is empty then. */
  async stopAll(): Promise<void> {
    for (const pod of await this.recorded()) this.stop(pod);
    await rmdir(this.#runDirectory).catch(() => {});
  }

  async forget({ uid }: LeasedPod): Promise<void> {
    await rm(join(this.#records, uid), { force: true });
  }

  async #record(pod: LeasedPod): Promise<void> {
    const path = join(this.#records, pod.uid);
    await mkdir(this.#records, { recursive: true, mode: 0o700 });
    // A full disk must not prevent the renewal of a lease that is recorded already.
    await access(path).catch(async () => {
      await writeFile(`${path}.new`, JSON.stringify(pod), { flush: true });
      await rename(`${path}.new`, path);
    });
    for (const directory of [this.#records, dirname(this.#records)]) {
      const handle = await open(directory, 'r');
      await handle.sync().finally(() => handle.close());
    }
  }

  /** Replaces a file of the pod's watchdog atomically. */
  #write(pod: LeasedPod, file: string, lines: readonly string[]): void {
    const path = join(this.#directoryOf(pod), file);
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(`${path}.new`, `${lines.join('\n')}\n`);
    renameSync(`${path}.new`, path);
  }

  /** The watchdog's directory. Its name has the boot id, since deadlines count from the boot. */
  #directoryOf({ uid }: LeasedPod): string {
    const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
    return join(this.#runDirectory, `${uid}.${bootId}`);
  }
}

/** Compares the command line, since the process id may have been reused. */
function isRunning(directory: string): boolean {
  try {
    const pid = Number(readFileSync(join(directory, 'pid'), 'utf8'));
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(directory);
  } catch {
    return false;
  }
}

/**
 * Every directory that the pod's cgroup could get (by QoS class and cgroup driver), plus any that
 * it already has, for example from an earlier --cgroup-root.
 */
async function cgroupsOf(uid: string, cgroupRoot: string): Promise<string[]> {
  const isV2 = existsSync('/sys/fs/cgroup/cgroup.controllers');
  const hierarchy = isV2 ? '/sys/fs/cgroup' : '/sys/fs/cgroup/pids';
  const paths = new Set<string>();
  for (const qos of ['Guaranteed', 'Burstable', 'BestEffort'] as const) {
    for (const driver of ['cgroupfs', 'systemd'] as const) {
      paths.add(join(hierarchy, groupPath(podGroup(rootGroup(cgroupRoot), qos, uid), driver)));
    }
  }
  const search = async (directory: string): Promise<void> => {
    for (const entry of await readdir(directory, { withFileTypes: true }).catch(ifMissing([]))) {
      if (!entry.isDirectory()) continue;
      const owner = /pod([\da-f_-]{32,36})(\.slice)?$/.exec(entry.name)?.[1];
      if (owner === undefined) await search(join(directory, entry.name));
      else if (owner.replaceAll('_', '-') === uid) paths.add(join(directory, entry.name));
    }
  };
  await search(hierarchy);
  return [...paths];
}
