/**
 * Binds long requests to components. Components that ask for the same key share one feed, which
 * runs while one of them is mounted, pauses in a hidden tab, and restarts on another server.
 */

import { computed, effect, type Signal, signal } from '@preact/signals';
import { useLayoutEffect, useMemo } from 'preact/hooks';
import { server } from '../session/index.ts';
import { ApiError } from './errors.ts';
import type { Live } from './types.ts';

/**
 * Creates a feed. The feed may call `changed` as often as it likes; changes are batched, and `read`
 * is called once per batch.
 */
export type OpenFeed<T> = (changed: () => void) => {
  readonly run: (signal: AbortSignal) => Promise<void>;
  readonly read: () => Live<T>;
};

type Shared<T> = { readonly state: Signal<Live<T>>; users: number; stop?: () => void };

/**
 * Feeds pause after the tab has been hidden this long. A glance at another tab costs no
 * reconnection.
 */
const HIDDEN_MS_MAX = 10_000;
/**
 * The least time between two updates of a feed. Sorting 10,000 rows takes most of a frame, and even
 * in a busy cluster some frames must be left for scrolling.
 */
const PUBLISH_PAUSE_MS = 100;
const LOADING = { data: undefined, error: undefined, loading: true };
const IDLE = { ...LOADING, loading: false };

const feeds = new Map<string, Shared<unknown>>();
const paused = signal(false);
const origin = computed(() => server.value.origin);
const unreachable = signal<ReadonlySet<string>>(new Set());

/** Whether the page's data is live, paused, or waiting for a reconnection. */
export const connection = computed(() => {
  if (paused.value) return 'paused';
  return server.value.state === 'searching' || unreachable.value.size > 0 ? 'reconnecting' : 'live';
});

let pauseTimer: ReturnType<typeof setTimeout> | undefined;
function followVisibility(): void {
  clearTimeout(pauseTimer);
  if (document.hidden) pauseTimer = setTimeout(() => (paused.value = true), HIDDEN_MS_MAX);
  else paused.value = false;
}
document.addEventListener('visibilitychange', followVisibility);
followVisibility();

/**
 * Returns the state of the feed with this key. The key must include every value that `open` depends
 * on.
 */
export function useFeed<T>(key: string | undefined, open: OpenFeed<T>): Live<T> {
  const shared = useMemo(() => {
    if (key === undefined) return undefined;
    if (!feeds.has(key)) feeds.set(key, { state: signal(LOADING), users: 0 });
    return feeds.get(key) as Shared<T>;
  }, [key]);
  useLayoutEffect(() => {
    if (key === undefined || shared === undefined) return;
    if (shared.users++ === 0) {
      feeds.set(key, shared);
      shared.stop = start(key, shared.state, open);
    }
    return () => {
      if (--shared.users > 0) return;
      shared.stop?.();
      feeds.delete(key);
    };
  }, [shared]);
  return shared?.state.value ?? IDLE;
}

function start<T>(key: string, state: Signal<Live<T>>, open: OpenFeed<T>): () => void {
  let phase: 'idle' | 'pending' | 'stopped' = 'idle';
  let publishedMs = Number.NEGATIVE_INFINITY;
  const publish = () => {
    if (phase === 'stopped') return;
    [phase, publishedMs] = ['idle', performance.now()];
    const next = feed.read();
    state.value = next;
    markUnreachable(key, next.error !== undefined && !(next.error instanceof ApiError));
  };
  const feed = open(() => {
    if (phase !== 'idle') return;
    phase = 'pending';
    const waitMs = publishedMs + PUBLISH_PAUSE_MS - performance.now();
    if (waitMs > 0) setTimeout(() => requestAnimationFrame(publish), waitMs);
    else requestAnimationFrame(publish);
  });
  const dispose = effect(() => {
    if (paused.value) return;
    void origin.value;
    const running = new AbortController();
    // Outside the effect, so that signals which the feed reads do not restart it.
    queueMicrotask(() => void feed.run(running.signal));
    return () => running.abort();
  });
  return () => {
    dispose();
    phase = 'stopped';
    markUnreachable(key, false);
  };
}

function markUnreachable(key: string, lost: boolean): void {
  const keys = new Set(unreachable.peek());
  if (keys.has(key) === lost) return;
  if (lost) keys.add(key);
  else keys.delete(key);
  unreachable.value = keys;
}
