/** Keeps `kinds` up to date while the frame is shown. */

import { useLayoutEffect, useState } from 'preact/hooks';
import { useCan } from '../api/access.ts';
import { loadKinds } from '../api/discovery.ts';
import { useList } from '../api/live.ts';
import { keepTrying, REAL_TIMING } from '../api/retry.ts';

const DEFINITIONS = { apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition' };
/**
 * Discovery cannot be watched, so it is also polled. That picks up aggregated APIs, and new CRDs
 * for users who may not watch them.
 */
const RELOAD_MS = 60_000;
/**
 * The wait after a change of CRDs. A chart installs many at once, and each appears in discovery a
 * moment later.
 */
const SETTLE_MS = 300;

/** Keeps reloading discovery. Returns the error of the last attempt, if it failed. */
export function useDiscovery(): Error | undefined {
  const [error, setError] = useState<Error>();
  const mayWatch = useCan('watch', DEFINITIONS);
  const { data } = useList(mayWatch ? { ...DEFINITIONS, metadataOnly: true } : undefined);
  const versions = data?.map(({ metadata }) => metadata.resourceVersion).join() ?? '';
  useLayoutEffect(() => {
    const running = new AbortController();
    const { signal } = running;
    const attempt = async () => {
      if (versions !== '') await REAL_TIMING.sleep(SETTLE_MS, signal);
      await loadKinds(signal);
      setError(undefined);
      do await REAL_TIMING.sleep(RELOAD_MS, signal);
      while (document.hidden && !signal.aborted);
    };
    void keepTrying(attempt, { signal, onError: setError });
    return () => running.abort();
  }, [versions]);
  return error;
}
