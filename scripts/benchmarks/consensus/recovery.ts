/** How soon a group serves again after a member is killed. */

import { type Endpoint, KvClient, keyOf, payloadOf, runKvLoad } from './kv-client.ts';
import type { Group } from './peers.ts';

const KEYS = 1000;
/** Large enough to write the log in reasonable time, and small enough for one HTTP/2 frame. */
const LOG_VALUE_BYTES = 12 * 1024;
const LOG_CLIENTS = 32;
const LOG_KEYS = 100;
const RESTART_MS = 60_000;
const FAILOVER_ATTEMPT_MS = 20;
const FAILOVER_MS = 60_000;

/** Milliseconds from SIGKILL of the leader to the next acknowledged write. Restarts the member. */
export async function measureFailover(group: Group): Promise<number> {
  const leader = await group.leader();
  await runKvLoad(group.endpoints, { call: 'put', clients: 4, requests: 100 });
  const survivors = group.hosts.filter((host) => host !== leader);
  const startMs = performance.now();
  const killed = group.killMember(leader);
  await firstPut(survivors.map((host) => group.endpointOf(host)));
  const pauseMs = performance.now() - startMs;
  await killed;
  await group.startMember(leader);
  await group.leader();
  return pauseMs;
}

/** Seconds from the start of a lone member with `logBytes` of log to its first linearizable read. */
export async function measureRestart(group: Group, logBytes: number): Promise<number> {
  const requests = Math.ceil(logBytes / LOG_VALUE_BYTES);
  const load = { call: 'put', clients: LOG_CLIENTS, valueBytes: LOG_VALUE_BYTES } as const;
  await runKvLoad(group.endpoints, { ...load, requests, keys: LOG_KEYS });
  const [host] = group.hosts;
  if (host === undefined) throw new Error('there are no hosts');
  await group.killMember(host);
  const startMs = performance.now();
  await group.startMember(host);
  for (;;) {
    const client = await KvClient.open(group.endpointOf(host)).catch(() => undefined);
    const bytes = await client?.get(keyOf(LOG_KEYS - 1)).catch(() => 0);
    client?.close();
    if ((bytes ?? 0) > LOG_VALUE_BYTES) break;
    if (performance.now() - startMs > RESTART_MS)
      throw new Error(`${group.product} does not come back`);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  return (performance.now() - startMs) / 1000;
}

/**
 * Starts a new write every few milliseconds, each on its own connection and to the members in turn,
 * until a write is acknowledged. A single write could be stuck waiting for the dead leader while a
 * later write would already succeed.
 */
async function firstPut(endpoints: readonly Endpoint[]): Promise<void> {
  const clients: KvClient[] = [];
  let done = false;
  await new Promise<void>((resolve, reject) => {
    let attempts = 0;
    const attempt = async (): Promise<void> => {
      const endpoint = endpoints[attempts++ % endpoints.length];
      if (endpoint === undefined) return;
      const client = await KvClient.open(endpoint);
      clients.push(client);
      await client.put(keyOf(attempts % KEYS), payloadOf(attempts, 256));
      done = true;
      clearInterval(timer);
      resolve();
    };
    // Ignore a write that is refused or lost with the leader, because another attempt follows.
    const timer = setInterval(() => void attempt().catch(() => {}), FAILOVER_ATTEMPT_MS);
    setTimeout(() => {
      if (done) return;
      clearInterval(timer);
      reject(new Error(`no write was acknowledged within ${FAILOVER_MS / 1000} s of the kill`));
    }, FAILOVER_MS).unref();
  });
  for (const client of clients) client.close();
}
