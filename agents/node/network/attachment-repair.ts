/**
 * Repairs CNI attachments after ADD: host links and routes, which network managers remove, and IP
 * reservations, which power failures corrupt. Driven by events, not by polling.
 */

import { watch } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { isIP } from 'node:net';
import { messageOf } from '../../../src/lib/errors.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import type { Attachment } from './attachments.ts';
import type { CniConfig } from './cni.ts';
import { type HostState, repairLines, wantedOnHost } from './host-side.ts';
import { LOSS_BATCH_MS } from './link-monitor.ts';
import { repairReservations, reservationsOf } from './reservations.ts';

/** The links and routes of this machine. */
export interface HostLinks {
  read(): Promise<HostState>;
  /** Runs lines of `ip -batch`, continuing after errors. */
  change(lines: readonly string[]): Promise<void>;
}

export type AttachmentRepairDeps = Pick<NodeAgentContext, 'reconcile' | 'defer' | 'log'> & {
  /** Attachments by container id; without IPs during ADD and DEL. */
  readonly attached: () => Promise<ReadonlyMap<string, Attachment>>;
  /** See `PodNetworkAgent.isExpecting`. Default: never. */
  readonly isExpecting?: () => boolean;
  /** The current configuration; rejects while there is none. */
  readonly config: () => Promise<CniConfig>;
  readonly links: HostLinks;
};

/** Changes of reservations within this time are handled together. */
const BATCH_MS = 250;

/**
 * Repairs now, and when the reservations in `directory` (the built-in configuration's) change.
 * Resolves with the function to call when links or routes were lost.
 */
export async function startAttachmentRepair(
  deps: AttachmentRepairDeps,
  directory: string,
): Promise<() => void> {
  const seen = new Map<string, string>();
  const repairs = deps.reconcile({
    name: 'attachment-repair',
    watches: [],
    timeoutMs: 'none',
    async reconcile(key) {
      await (key === 'links' ? repairLinks(deps, seen) : repairAllReservations(deps, directory));
      return { kind: 'done' };
    },
  });
  try {
    // The directory must exist to be watched.
    await mkdir(directory, { recursive: true });
    const watcher = watch(directory, { persistent: false }, (_, name) => {
      // Only files named by an IP are reservations. Ignore the plugin's lock and other files.
      if (name === null || isIP(name) !== 0) repairs.addAfter('reservations', BATCH_MS);
    });
    watcher.on('error', () => watcher.close());
    deps.defer(() => watcher.close());
  } catch (error) {
    deps.log.warn({ error: messageOf(error) }, 'reservations of pod addresses are not watched');
  }
  repairs.add('links');
  repairs.add('reservations');
  return () => repairs.addAfter('links', LOSS_BATCH_MS);
}

/**
 * Restores the host side of all attachments. `seen` caches each container's link, as found by its
 * route. Rejects if reading or a change fails.
 */
async function repairLinks(
  { attached, links, log }: AttachmentRepairDeps,
  seen: Map<string, string>,
): Promise<void> {
  // Read the attachments before the links. A pod that is deleted between the two reads then has no
  // link, and nothing is restored for it.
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
  { attached, isExpecting, config, log }: AttachmentRepairDeps,
  directory: string,
): Promise<void> {
  const present = await config().catch(() => undefined);
  const configs = [...(await attached()).values()].map((one) => one.config);
  const others = [...configs, ...(present ? [present] : [])].flatMap(
    (one) => reservationsOf(one) ?? [],
  );
  for (const one of new Set([directory, ...others])) {
    const changes = await repairReservations(one, attached, isExpecting);
    if (changes.remove.length + changes.write.length === 0) continue;
    log.warn({ directory: one, ...changes }, 'repaired host-local IP reservations');
  }
}
