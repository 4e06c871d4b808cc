/**
 * Reports the loss of links, addresses, routes, rules or forwarding. Node.js cannot wait on a netlink
 * socket, so this reads `ip monitor`, which costs nothing while idle.
 */

import { readdir, readFile, readlink } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { sleep } from '../../../src/lib/async.ts';
import { type RunningProgram, startProgram } from '../../../src/lib/linux/program.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { syncQueue } from '../common/sync-queue.ts';

/**
 * Each listener gets a line of `ip monitor`, or undefined if lines may have been missed: at the
 * start, after a restart of `ip monitor`, or after an overrun.
 */
export type LinkListeners = {
  readonly lost: (line: string | undefined) => void;
  /** Gets every line, not only those about losses. Default: none. */
  readonly seen?: (line: string | undefined) => void;
};

/** Losses within this time are repaired together. */
export const LOSS_BATCH_MS = 100;

const RESTART_MS = 1000;
const START_POLL_MS = 20;
const START_POLLS_MAX = 500;
const MONITOR = ['ip', 'monitor', 'link', 'address', 'route', 'rule', 'netconf'];
/** Kills `ip monitor` with the node; otherwise it would exit only at its next line. */
const WITH_PARENT = ['--pdeathsig', 'KILL'];
/**
 * Matches deletions; a link going down, whose routes vanish without messages; and sysctls that a
 * reload of sysctl.conf may reset.
 */
const LOSS = /^Deleted |state DOWN|^\w+ all (?:forwarding off|rp_filter (?:strict|loose))/;

/** A line about the host's end of a pod's link, which the CNI plugins name like this. */
const POD_LINK = /^(Deleted )?\d+: (veth[0-9a-f]{8})@\w+: </;

/**
 * Returns the function that tells for each line of `ip monitor`, in order, whether it reports a
 * loss. A pod's new link is down twice before it first comes up, which is none: without a qdisc,
 * and then without a carrier.
 */
export function lossDetector(): (line: string) => boolean {
  const newLinks = new Set<string>();
  return (line) => {
    const [, deleted, link] = POD_LINK.exec(line) ?? [];
    if (link === undefined) return LOSS.test(line);
    const wasNew = newLinks.delete(link);
    const isNew = line.includes(' qdisc noop ') || (wasNew && line.includes('NO-CARRIER'));
    if (deleted || !isNew) return LOSS.test(line);
    newLinks.add(link);
    return false;
  };
}

/** Keeps `ip monitor` running until the agent ends. */
export function monitorLinks(agent: NodeAgentContext, { lost, seen }: LinkListeners): void {
  let program: RunningProgram | undefined;
  const isLoss = lossDetector();
  const report = (line?: string): void => {
    seen?.(line);
    if (line === undefined || isLoss(line)) lost(line);
  };
  const starts = syncQueue(agent, {
    name: 'link-monitor',
    backoff: { initialMs: RESTART_MS, maxMs: RESTART_MS },
    async run() {
      program = startProgram('setpriv', [...WITH_PARENT, ...MONITOR], { endsWithOutput: true });
      createInterface({ input: program.stdout }).on('line', report);
      // `ip monitor` reports a netlink overrun on standard error.
      program.stderr.on('data', () => report());
      program.stdin.on('error', () => {});
      program.stdin.end();
      void program.ended.then(() => starts.request(RESTART_MS));
      // Wait until `ip monitor` has subscribed. `report()` makes the listeners read the whole
      // state, and they must get every change after that.
      for (let poll = 0; poll < START_POLLS_MAX && (await isStarting(program.pid)); poll++) {
        await sleep(START_POLL_MS, agent.clock, agent.signal);
      }
      report();
      return { kind: 'done' };
    },
  });
  agent.defer(() => program?.kill());
}

/**
 * `ip monitor` prints nothing when it has subscribed, and discards events during its initial dump of
 * the links. It has started when it has a socket and sleeps.
 */
async function isStarting(pid: number): Promise<boolean> {
  try {
    const fds = await readdir(`/proc/${pid}/fd`);
    const files = await Promise.all(
      fds.map((fd) => readlink(`/proc/${pid}/fd/${fd}`).catch(() => '')),
    );
    if (!files.some((file) => file.startsWith('socket:'))) return true;
    return !/^State:\s+S/m.test(await readFile(`/proc/${pid}/status`, 'utf8'));
  } catch {
    // It has exited, and will be restarted.
    return false;
  }
}
