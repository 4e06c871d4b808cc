/** Hooks that keep lists, objects and streams up to date. Given `undefined`, they ask for nothing. */

import { useMemo, useState } from 'preact/hooks';
import { collectionPath, kindOf, kinds, objectPath } from './discovery.ts';
import { ApiError, hasCode } from './errors.ts';
import { type OpenFeed, useFeed } from './feed.ts';
import { jsonLines } from './lines.ts';
import { type Body, Reflector, type Source, type WatchEvent } from './reflector.ts';
import { request, send } from './request.ts';
import { keepTrying, REAL_TIMING } from './retry.ts';
import type { KubeObject, Live, Metadata, ObjectRef, Selection } from './types.ts';

type Named = { readonly metadata: Metadata };

/** The polling interval for a user who may get an object but not list or watch it. */
const GET_AGAIN_MS = 5_000;
/** The longest delay that `setTimeout` takes. */
const NEVER_MS = 2 ** 31 - 1;

/** The media type of a representation of meta.k8s.io, such as `Table`, or else plain JSON. */
export function acceptAs(representation: string): string {
  return `application/json;as=${representation};v=v1;g=meta.k8s.io,application/json`;
}

/** The requests for a selection, with the media types of its list and its watch. */
export function requestsFor(
  selection: Selection,
  listAccept = 'application/json',
  watchAccept = listAccept,
): Pick<Source<unknown>, 'list' | 'watch'> {
  const { namespace, labelSelector, fieldSelector } = selection;
  const path = () => collectionPath(selection, namespace);
  const selectors = { labelSelector, fieldSelector };
  return {
    list: async (query, signal) =>
      request<Body>(path(), { accept: listAccept, query: { ...selectors, ...query }, signal }),
    watch: async (query, signal) =>
      jsonLines<WatchEvent>(
        await send(path(), { accept: watchAccept, query: { ...selectors, ...query }, signal }),
      ),
  };
}

/** The key of a selection's feed. It changes when the kind is defined or removed. */
export function feedKey(form: string, selection: Selection | undefined): string | undefined {
  if (selection === undefined || kinds.value.length === 0) return undefined;
  const { apiVersion, kind, namespace, labelSelector, fieldSelector } = selection;
  const parts = [apiVersion, kind, namespace, labelSelector, fieldSelector];
  return JSON.stringify([form, kindOf(selection)?.plural, ...parts.map((part) => part ?? '')]);
}

/** The selected objects, ordered by namespace and name. An unchanged object keeps its identity. */
export function useList<T extends Named = KubeObject>(
  selection: (Selection & { readonly metadataOnly?: boolean }) | undefined,
): Live<T[]> {
  const key = feedKey(selection?.metadataOnly ? 'metadata' : 'list', selection);
  const live = useFeed<T[]>(key, (changed) => {
    const reflector = new Reflector(objectSource<T>(selection as Selection), changed);
    const read = () => {
      const { items, synced, error } = reflector;
      const entries = synced ? [...(items ?? [])].sort(([a], [b]) => (a < b ? -1 : 1)) : undefined;
      return { data: entries?.map(([, item]) => item), error, loading: !synced && !error };
    };
    return { run: (signal) => reflector.run(signal), read };
  });
  return selection !== undefined && key === undefined ? { ...live, loading: true } : live;
}

function objectSource<T>(selection: Selection & { readonly metadataOnly?: boolean }): Source<T> {
  const { apiVersion, kind, metadataOnly } = selection;
  const accepts = metadataOnly ? ['PartialObjectMetadataList', 'PartialObjectMetadata'] : [];
  return {
    ...requestsFor(selection, ...accepts.map(acceptAs)),
    itemsOf: (body) => {
      const { metadata, items } = body as { metadata?: Metadata; items?: object[] | null };
      const objects = metadata?.name === undefined ? (items ?? []) : [body];
      return objects.map(
        (item) => Object.assign({ apiVersion, kind }, item, { apiVersion, kind }) as T,
      );
    },
  };
}

/** One object. While it does not exist, `error` is an ApiError with the code 404. */
export function useObject<T extends Named = KubeObject>(ref: ObjectRef | undefined): Live<T> {
  const name = ref?.name.replace(/[\\,=]/g, '\\$&');
  const listed = useList<T>(ref && { ...ref, fieldSelector: `metadata.name=${name}` });
  const mustGet = ref !== undefined && hasCode(listed.error, 403, 405);
  const got = useRequest<T>(mustGet ? objectPath(ref) : undefined, { refreshMs: GET_AGAIN_MS });
  const found = useMemo(() => {
    const data = listed.data?.[0];
    if (data !== undefined || listed.data === undefined) return { ...listed, data };
    const message = `${ref?.kind} "${ref?.name}" does not exist.`;
    return { ...listed, data, error: new ApiError({ code: 404, reason: 'NotFound', message }) };
  }, [listed]);
  return mustGet ? got : found;
}

/** The latest line of a stream of JSON lines, which is opened again when it ends. */
export function useJsonStream<T>(path: string | undefined): Live<T> {
  return useFeed(
    path && `stream ${path}`,
    latestOf<T>(async (deliver, signal) => {
      const response = await send(path as string, { signal });
      for await (const value of jsonLines<T>(response)) deliver(value);
    }),
  );
}

/** The answer of a GET, for what cannot be watched. `refreshMs` defaults to never. */
export function useRequest<T>(
  path: string | undefined,
  { refreshMs = NEVER_MS }: { readonly refreshMs?: number } = {},
): Live<T> & { readonly reload: () => void } {
  const [round, setRound] = useState(0);
  const live = useFeed(
    path && `get ${round} ${refreshMs} ${path}`,
    latestOf<T>(async (deliver, signal) => {
      deliver(await request<T>(path as string, { signal }));
      await REAL_TIMING.sleep(refreshMs, signal);
    }),
  );
  // A reload shows the previous answer until the next one is there.
  const last = useMemo<{ data?: T | undefined }>(() => ({}), [path]);
  if (!live.loading) last.data = live.data;
  return { ...live, data: last.data, reload: () => setRound((previous) => previous + 1) };
}

function latestOf<T>(
  attempt: (deliver: (value: T) => void, signal: AbortSignal) => Promise<void>,
): OpenFeed<T> {
  return (changed) => {
    let data: T | undefined;
    let error: Error | undefined;
    const deliver = (value: T) => {
      [data, error] = [value, undefined];
      changed();
    };
    const onError = (failure: Error) => {
      error = failure;
      if (hasCode(failure, 403, 404)) data = undefined;
      changed();
    };
    return {
      run: (signal) => keepTrying(() => attempt(deliver, signal), { signal, onError }),
      read: () => ({ data, error, loading: false }),
    };
  };
}
