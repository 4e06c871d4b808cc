/** Puts a graph's vertices in rows, each beside the first one that links to it. Pure. */

import type { Graph, Vertex } from './service-graph.ts';

export type Box = Vertex & { readonly row: number };

export type Layout = {
  /** By the keys of the graph. */
  readonly boxes: ReadonlyMap<string, Box>;
  readonly rows: number;
  /** True if vertices were left out for lack of room. */
  readonly truncated: boolean;
};

const BOXES_MAX = 300;

/** Shows the chains in which some name contains `filter`. */
export function layOut(graph: Graph, filter = ''): Layout {
  const boxes = new Map<string, Box>();
  const free = [0, 0, 0];
  let truncated = false;
  const matches = (key: string): boolean => {
    const vertex = graph.get(key);
    if (vertex === undefined) return false;
    return vertex.ref.name.includes(filter) || vertex.links.some(({ to }) => matches(to));
  };
  const put = (key: string, beside: number): void => {
    const vertex = graph.get(key);
    if (vertex === undefined || boxes.has(key)) return;
    truncated ||= boxes.size >= BOXES_MAX;
    if (truncated) return;
    const row = Math.max(beside, free[vertex.column] ?? 0);
    free[vertex.column] = row + 1;
    boxes.set(key, { ...vertex, row });
    for (const { to } of vertex.links) put(to, row);
  };
  const leftFirst = [...graph].sort(([, a], [, b]) => a.column - b.column);
  for (const [key] of leftFirst) if (matches(key)) put(key, Math.max(...free));
  return { boxes, rows: Math.max(...free), truncated };
}
