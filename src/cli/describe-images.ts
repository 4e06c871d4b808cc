/** Formats the table of `skein image list`. Pure. */

import type { ImagesReport } from './list-images.ts';
import { formatTable } from './output.ts';

type Row = { readonly name: string; readonly id: string; sizeBytes: number; nodes: string[] };

const ID_LENGTH = 12;
/**
 * Matches the tag `:sha256-<digest>`, which holds the digest of an image that did not come from a
 * registry.
 */
const DIGEST_TAG = /:sha256-([0-9a-f]{64})$/;

/** The report with only the pinned images of each node. */
export function onlyPinned({ nodes }: ImagesReport): ImagesReport {
  return {
    nodes: nodes.map((one) =>
      'error' in one ? one : { ...one, images: one.images.filter(({ pinned }) => pinned) },
    ),
  };
}

/**
 * Returns a line per name and digest: a name that refers to different images on different nodes has
 * several.
 */
export function describeImages({ nodes }: ImagesReport, filter = ''): string {
  const rows = new Map<string, Row>();
  for (const one of nodes) {
    if ('error' in one) continue;
    for (const { id, tags, digests, sizeBytes } of one.images) {
      const named = tags.filter((tag) => !DIGEST_TAG.test(tag));
      const exact = [...tags.filter((tag) => DIGEST_TAG.test(tag)), ...digests];
      const names = named.length > 0 ? named : exact.slice(0, 1);
      for (const name of names.length > 0 ? names : ['<none>']) {
        const shown = name.replace(DIGEST_TAG, '@sha256:$1');
        if (!shown.includes(filter)) continue;
        const key = `${shown} ${id}`;
        const row = rows.get(key) ?? { name: shown, id, sizeBytes, nodes: [] };
        row.nodes.push(one.node);
        rows.set(key, row);
      }
    }
  }
  const sorted = [...rows.values()].sort((a, b) =>
    `${a.name} ${a.id}` < `${b.name} ${b.id}` ? -1 : 1,
  );
  return formatTable(
    ['IMAGE', 'ID', 'SIZE', 'NODES'],
    sorted.map(({ name, id, sizeBytes, nodes: having }) => [
      name,
      id.replace('sha256:', '').slice(0, ID_LENGTH),
      `${(sizeBytes / 1024 ** 2).toFixed(1)} MiB`,
      having.length === nodes.length ? `all ${nodes.length}` : having.join(', '),
    ]),
  );
}
