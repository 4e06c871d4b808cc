/**
 * Wires the background work after `skein recover` was run on one of two machines
 * (src/recovery/returning/). A node whose cluster was never recovered loads none of that code, and
 * has no timer for it.
 */

import { readdir } from 'node:fs/promises';
import { createEventRecorder } from '../client/events.ts';
import type { Client } from '../client/types.ts';
import { awaitsSearch } from '../data-directory/former-files.ts';
import { sleep } from '../lib/async.ts';
import { messageOf } from '../lib/errors.ts';
import { readReturnTokens } from '../membership/return-offer.ts';
import type { KeepComponents } from '../recovery/returning/keep-lost-writes.ts';
import type { NodeContext } from './context.ts';

const AGAIN_MS = 10_000;
const PROBE_DEADLINE_MS = 5000;

/**
 * On a node that has returned to a recovered cluster, finds and keeps the writes that the recovery
 * lost. On the survivor, keeps checking on the former member while that member may still return.
 */
export async function startAfterRecovery(context: NodeContext, client: Client): Promise<void> {
  const { core, config, paths, shared, stops } = context;
  const { store, state, keyring, mesh } = core;
  const { clock, log } = shared;
  const stopping = new AbortController();
  const { signal } = stopping;
  const event = nodeEvents(context, client);
  /** Repeats `step` while it rejects or resolves with true. */
  const repeat = async (what: string, step: () => Promise<unknown>): Promise<void> => {
    while (!signal.aborted) {
      const isUnfinished = await step().catch((error: unknown) => {
        if (!signal.aborted) log.warn({ error: messageOf(error) }, `${what} failed, retrying`);
        return true;
      });
      if (isUnfinished !== true) return;
      await sleep(AGAIN_MS, clock, signal).catch(() => {});
    }
  };
  stops.add('work after a recovery', async () => stopping.abort());

  for (const name of await readdir(paths.root)) {
    const kept = `${paths.root}/${name}`;
    if (!awaitsSearch(paths.root, name)) continue;
    void repeat('the search for lost writes', async () => {
      const { keepLostWrites } = await import('../recovery/returning/keep-lost-writes.ts');
      const encrypts = (key: string) => state.encryption.inForce?.encrypts(key) ?? false;
      const components = { store, keyring, encrypts, event, clock, log, signal };
      await keepLostWrites(components, config.nodeName, kept);
    });
  }
  // Only `skein recover` writes return tokens, so a survivor has them from its start, and one check
  // is enough.
  if (readReturnTokens(store).length === 0) return;
  void repeat('the look at the former member', async () => {
    const { checkAwaited } = await import('../recovery/returning/awaited-member.ts');
    const { askRefusal } = await import('../mesh/ask-refusal.ts');
    const options = { deadlineMs: PROBE_DEADLINE_MS, signal };
    return checkAwaited({ store, event, log, askRefusal: (one) => askRefusal(mesh, one, options) });
  });
}

function nodeEvents(
  { config: { nodeName: name }, shared: { clock, log } }: NodeContext,
  client: Client,
): KeepComponents['event'] {
  return (type, reason, message) => {
    const options = { client, clock, logger: log, component: 'skein-recovery', host: name };
    const recorder = createEventRecorder(options);
    const metadata = client.informer('Node').get({ name })?.metadata ?? { name };
    recorder.event({ apiVersion: 'v1', kind: 'Node', metadata }, type, reason, message);
    return recorder.flush();
  };
}
