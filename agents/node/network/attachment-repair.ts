/**
 * Repairs CNI attachments after ADD: host links and routes, which network managers remove, and IP
 * reservations, which power failures corrupt. Driven by events, not by polling.
 */

import { type FSWatcher, watch } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { isIP } from 'node:net';
import type { Clock, Timer } from '../../../src/lib/clock.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { Attachment } from './attachments.ts';
import type { CniConfig } from './cni.ts';
import { type HostState, repairLines, wantedOnHost } from './host-side.ts';
import { repairReservations, reservationsOf } from './reservations.ts';

/** The links and routes of this machine. */
export interface HostLinks {
  read(): Promise<HostState>;
  /** Runs lines of `ip -batch`, continuing after errors. */
  change(lines: readonly string[]): Promise<void>;
}

export type AttachmentRepairDeps = {
  /** Attachments by container id; without IPs during ADD and DEL. */
  readonly attached: () => Promise<ReadonlyMap<string, Attachment>>;
  /** The current configuration; rejects while there is none. */
  readonly config: () => Promise<CniConfig>;
  readonly links: HostLinks;
  readonly clock: Clock;
  readonly log: Logger;
};

/** Changes of reservations within this time are handled together. */
const BATCH_MS = 250;

/**
 * Repairs now, on each call of `repairLinks`, and when the reservations in `directory` (the
 * built-in configuration's) change.
 */
export function startAttachmentRepair(
  deps: AttachmentRepairDeps,
  directory: string,
): { readonly repairLinks: () => void; readonly stop: () => void } {
  const { clock } = deps;
  const seen = new Map<string, string>();
  const links = coalesced(() => repairLinks(deps, seen), deps.log);
  const reservations = coalesced(() => repairAllReservations(deps, directory), deps.log);
  let timer: Timer | undefined;
  let watcher: FSWatcher | undefined;
  let stopped = false;
  const onChange = (_: unknown, name: string | null): void => {
    if (name !== null && isIP(name) === 0) return; // The plugin's other files, and its lock.
    timer ??= clock.after(BATCH_MS, () => {
      timer = undefined;
      reservations();
    });
  };
  const begin = async (): Promise<void> => {
    // The directory must exist to be watched.
    await mkdir(directory, { recursive: true });
    if (stopped) return;
    watcher = watch(directory, { persistent: false }, onChange);
    watcher.on('error', () => watcher?.close());
  };
  begin()
    .catch((error: unknown) => {
      deps.log.warn({ error: messageOf(error) }, 'reservations of pod addresses are not watched');
    })
    .finally(reservations);
  links();
  return {
    repairLinks: links,
    stop() {
      stopped = true;
      timer?.cancel();
      watcher?.close();
    },
  };
}

/** Serializes `work`; calls during a run cause one more run. Logs its errors. */
function coalesced(work: () => Promise<void>, log: Logger): () => void {
  let running = false;
  let again = false;
  const run = async (): Promise<void> => {
    running = true;
    while (again) {
      again = false;
      await work().catch((error: unknown) => {
        log.warn({ error: messageOf(error) }, 'repairing CNI attachments failed');
      });
    }
    running = false;
  };
  return () => {
    again = true;
    if (!running) void run();
  };
}

/**
 * Restores the host side of all attachments. `seen` caches each container's link, as found by its
 * route. Rejects if reading or a change fails.
 */
async function repairLinks(
  { attached, links, log }: AttachmentRepairDeps,
  seen: Map<string, string>,
): Promise<void> {
  // Attachments before links: a pod that is deleted in between has no link, and nothing is
  // restored.
  const attachments = await attached();
  for (const id of seen.keys()) if (!attachments.has(id)) seen.delete(id);
  if (attachments.size === 0) return;
  const state = await links.read();
  const wanted = [...attachments].flatMap(([id, attachment]) => {
    const link = state.routes.find(({ dst }) => dst === attachment.ips[0])?.dev;
    if (link !== undefined) seen.set(id, link);
    return wantedOnHost(attachment, seen.get(id));
  });
  const lines = repairLines(wanted, state);
  if (lines.length === 0) return;
  log.warn({ lines }, 'restoring removed links or routes of pods');
  await links.change(lines);
}

/** Covers the built-in configuration, the current one, and those of all attachments. */
async function repairAllReservations(
  { attached, config, log }: AttachmentRepairDeps,
  directory: string,
): Promise<void> {
  const present = await config().catch(() => undefined);
  const configs = [...(await attached()).values()].map((one) => one.config);
  const others = [...configs, ...(present ? [present] : [])].flatMap(
    (one) => reservationsOf(one) ?? [],
  );
  for (const one of new Set([directory, ...others])) {
    const changes = await repairReservations(one, attached);
    if (changes.remove.length + changes.write.length === 0) continue;
    log.warn({ directory: one, ...changes }, 'repaired host-local IP reservations');
  }
}
