/** The three ways in which Skein tells of trouble, and for how long each may be silent. Pure. */

export const SIGNS = ['skein status --check', 'skein why', 'alerts'] as const;
export type Sign = (typeof SIGNS)[number];

/** What each sign says is wrong; nothing if it is silent. */
export type Signs = Readonly<Record<Sign, readonly string[]>>;

/** In Alertmanager's webhook format. */
export type Alert = {
  readonly status: 'firing' | 'resolved';
  readonly fingerprint: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
};

export const SILENCE_MS_MAX = 60_000;

export const isHeartbeat = ({ labels }: Alert): boolean => labels['alertname'] === 'Watchdog';

/**
 * Describes the alerts that fire after all those `received`. A heartbeat is none. It needs a quorum,
 * so it ends each NoQuorum, whose own end a node that has restarted does not send.
 */
export function firing(received: readonly Alert[]): string[] {
  const heartbeat = received.findLastIndex(isHeartbeat);
  const open = new Map<string, string>();
  for (const [at, { status, fingerprint, labels, annotations }] of received.entries()) {
    const name = labels['alertname'];
    if (name === 'Watchdog' || (name === 'NoQuorum' && at < heartbeat)) continue;
    if (status === 'firing') open.set(fingerprint, `${name}: ${annotations['summary']}`);
    else open.delete(fingerprint);
  }
  return [...open.values()];
}

/**
 * No minute of an outage may pass in which a sign is silent throughout. A sign that has told counts
 * as silent only from the first sample that finds it so.
 */
export class Silences {
  readonly #silentSinceMs = new Map<Sign, number>();
  #sampledMs = -Infinity;

  /** Takes the signs as they were at `atMs`, and returns those that have been silent for too long. */
  observe(signs: Signs, { outageSinceMs, atMs }: { outageSinceMs: number; atMs: number }): Sign[] {
    const silent = this.#silentSinceMs;
    // While one book recovers and another does not, the outage goes on with a later start.
    const isNew = this.#sampledMs < outageSinceMs;
    this.#sampledMs = atMs;
    return SIGNS.filter((sign) => {
      const sinceMs = isNew ? outageSinceMs : Math.max(outageSinceMs, silent.get(sign) ?? atMs);
      if (signs[sign].length > 0) silent.delete(sign);
      else silent.set(sign, sinceMs);
      return silent.has(sign) && atMs - sinceMs >= SILENCE_MS_MAX;
    });
  }
}
