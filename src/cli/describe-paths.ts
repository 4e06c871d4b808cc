/** `skein status --paths` for a terminal. */

import { describeReasons, describeRoundTrip, describeWay } from '../contracts/path-words.ts';
import type { PathsReport } from '../contracts/paths.ts';
import { escapeControls, formatTable } from './output.ts';

const HEADER = ['FROM', 'TO', 'MESH', 'RTT', 'PODS', 'RTT', 'REASON'];

/** A row for each path, then the nodes whose paths are missing. */
export function describePaths({ paths, warnings }: PathsReport): string {
  const rows = paths.map((path) => {
    const { from, to, mesh, pods } = path;
    const ways = [mesh, pods].flatMap((way) => [way && describeWay(way), describeRoundTrip(way)]);
    return [from, to, ...ways, describeReasons(path) ?? ''].map(
      (cell) => cell && escapeControls(cell),
    );
  });
  const table = rows.length > 0 ? formatTable(HEADER, rows) : 'There are no paths to other nodes.';
  return [table, ...warnings.map((text) => `warning: ${escapeControls(text)}`)].join('\n');
}
