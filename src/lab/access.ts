/** Access to a lab's hosts: terminal, logs and the event loop stalls in them, images. */

import { createReadStream } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { isAlive } from '../faults/signals.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import type { StallFacts } from '../lib/event-loop/loop-watch.ts';
import { exists } from '../lib/missing-files.ts';
import { onlyCluster } from './cluster-plan.ts';
import { loadIntoContainerd } from './containerd.ts';
import { execInHost } from './host.ts';
import { hostOf, nodesOf } from './plan.ts';
import { endpointOf } from './runtime-daemon.ts';
import { nameFlag, openLab, type Report } from './session.ts';
import { planOf, readState } from './state.ts';

/**
 * The most CPU time for which a node may block one of its event loops in a test. The limit is on
 * CPU time because labs share two busy cores, and waiting for a core is no fault of the code.
 *
 * The goal is 100 ms. The watchdog's measurement can include up to 50 ms of earlier turns of the
 * loop, and the rest allows for garbage collection on a busy machine.
 */
export const LOOP_CPU_MS_MAX = 300;

/**
 * An event loop that computes for so long in one turn hangs, on any machine. The limit on shorter
 * stalls depends on the machine, so `scripts/bench` checks it.
 */
export const LOOP_HANG_CPU_MS = 3_000;

/** Runs a command on a host with this terminal; returns its exit code, as a shell would. */
export async function labExec(
  name: string,
  hostName: string,
  command: readonly string[],
): Promise<number> {
  const lab = await openLab(name);
  return execInHost(await lab.initOf(hostOf(lab.plan, hostName)), command);
}

/** Returns the path of a host's Skein log. Throws config-invalid while there is none. */
export async function labLogFile(name: string, hostName: string): Promise<string> {
  const { plan } = await openLab(name);
  const path = `${hostOf(plan, hostName).dir}/skein.log`;
  if (await exists(path)) return path;
  throw new SkeinError(
    'config-invalid',
    `host ${hostName} has no log yet: Skein was never started there; see: skein lab status${nameFlag(name)}`,
  );
}

/**
 * Loads an image into every running host, or those of `cluster`: a docker-archive file, or an image
 * of the machine's own Docker.
 */
export async function labLoadImage(
  name: string,
  source: string,
  report: Report,
  { cluster }: { readonly cluster?: string | undefined } = {},
): Promise<void> {
  const lab = await openLab(name);
  const { loadIntoDocker, saveFromUsersDocker } = await import(
    '../../agents/node/pods/runtime/outside-access.ts'
  );
  const isFile = await exists(source);
  const open = async (): Promise<AsyncIterable<Uint8Array>> => {
    if (isFile) return createReadStream(source);
    try {
      return await saveFromUsersDocker(source);
    } catch (cause) {
      throw new SkeinError(
        'config-invalid',
        `"${source}" is neither a readable file nor an image of this machine's Docker`,
        { cause },
      );
    }
  };
  await Promise.all(
    nodesOf(cluster === undefined ? lab.plan : onlyCluster(lab.plan, cluster)).map(async (host) => {
      const { init } = lab.processesOf(host);
      if (!init || !(await isAlive(init))) return;
      const { name: runtime, socketPath } = endpointOf(lab.state, host.name, init);
      const archive = await open();
      const loading =
        runtime === 'docker'
          ? loadIntoDocker(socketPath, archive, new AbortController().signal)
          : loadIntoContainerd(host, init, archive);
      await loading.catch((cause: unknown) => {
        throw new SkeinError('runtime-failed', `loading ${source}: ${messageOf(cause)}`, { cause });
      });
      report(`${source} is on ${host.name}`);
    }),
  );
}

/**
 * Returns the log lines in which a lab's nodes report an event loop stall beyond the limit, since
 * the lab was started. Each node's watchdog (src/lib/event-loop/loop-watch.ts) writes them. Returns
 * no lines if the lab does not exist.
 */
export async function longStalls(name: string, cpuMsMax = LOOP_CPU_MS_MAX): Promise<string[]> {
  const state = await readState(name);
  const hosts = state === undefined ? [] : planOf(name, state).hosts;
  const logs = await Promise.all(
    hosts.map(({ dir }) => readFile(`${dir}/skein.log`, 'utf8').catch(() => '')),
  );
  return logs.flatMap((log) => log.split('\n').filter((line) => isLongStall(line, cpuMsMax)));
}

/** True for a log line about a stall beyond the limit that the node's own code caused. */
export function isLongStall(line: string, cpuMsMax = LOOP_CPU_MS_MAX): boolean {
  // A killed process may have left an incomplete line.
  if (!line.includes('"stallMs"') || !line.endsWith('}')) return false;
  const { cause, cpuMs = 0 } = JSON.parse(line) as Partial<StallFacts>;
  return cause === 'code' && cpuMs > cpuMsMax;
}
