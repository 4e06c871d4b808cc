/** The objects that the palette finds: those of the common kinds that the user may list. */

import { useEffect, useState } from 'preact/hooks';
import { collectionPath, kinds } from '../api/discovery.ts';
import { hasCode } from '../api/errors.ts';
import { acceptAs } from '../api/live.ts';
import { request } from '../api/request.ts';
import type { Kind, Metadata } from '../api/types.ts';
import { namespace as chosen, objectHref } from '../ui/location.ts';
import { topicsOf } from './topics.ts';

type Destination = {
  readonly href: string;
  readonly label: string;
  readonly detail: string;
  readonly names: readonly string[];
};

/** Reads the names once, when they are first `wanted`. Kinds keep their order as answers arrive. */
export function useObjectDestinations(wanted: boolean) {
  const [isStarted, setStarted] = useState(false);
  const [lists, setLists] = useState<readonly (readonly Destination[] | undefined)[]>([undefined]);
  if (wanted && !isStarted) setStarted(true);
  useEffect(() => {
    if (!isStarted) return;
    const closed = new AbortController();
    const searched = topicsOf(kinds.value)
      .common.flatMap((topic) => topic.kinds)
      .filter(({ kind }) => kind !== 'Event');
    setLists(searched.map(() => undefined));
    searched.forEach(async (kind, index) => {
      // Treat a kind that cannot be listed as having no objects.
      const found = await destinationsOf(kind, closed.signal).catch(() => []);
      if (!closed.signal.aborted) setLists((before) => before.with(index, found));
    });
    return () => closed.abort();
  }, [isStarted, kinds.value]);
  const destinations = wanted ? lists.flatMap((list) => list ?? []) : [];
  return { destinations, loading: wanted && lists.includes(undefined) };
}

/** Lists the kind's objects in all namespaces or, if that is forbidden, in the chosen namespace. */
async function destinationsOf(kind: Kind, signal: AbortSignal): Promise<Destination[]> {
  const list = (namespace?: string) =>
    request<{ items: { metadata: Metadata }[] | null }>(collectionPath(kind, namespace), {
      accept: acceptAs('PartialObjectMetadataList'),
      query: { resourceVersion: '0' },
      signal,
    });
  const { items } = await list().catch((error: unknown) => {
    if (!hasCode(error, 403) || !kind.namespaced || chosen.value === '') throw error;
    return list(chosen.value);
  });
  return (items ?? []).map(({ metadata: { name, namespace } }) => ({
    href: objectHref({ ...kind, name, ...(namespace && { namespace }) }),
    label: name,
    detail: namespace ? `${kind.kind} in ${namespace}` : kind.kind,
    names: [name],
  }));
}
