/** Asks this machine's replica for its objects, and for the reports of nodes. */

import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import * as v from 'valibot';
import { controlSocketPath, streamControl } from '../../../control/client.ts';
import { matching } from '../../../lib/schema.ts';
import { parseKey } from '../../../store/keys.ts';
import {
  type MachineReport,
  OBJECTS_PATH,
  REPORT_BYTES_MAX,
  REPORT_DEADLINE_MS,
  REPORT_PATH,
} from '../protocol.ts';
import { namesIn, outlineOf, secretsIn } from './outline.ts';
import type { Redactor } from './redactor.ts';

/**
 * For one kind: the number of objects, and the JSON outlines of the first `OBJECTS_OF_KIND_MAX`.
 */
export type Outlines = { count: number; readonly lines: string[] };

export const OBJECTS_OF_KIND_MAX = 10_000;
/** Restricts a report's file names, which become paths in the archive: workers are not trusted. */
const REPORT = v.pipe(
  v.record(matching(/^[a-z]{1,20}\.[a-z]{1,4}$/), v.string()),
  v.maxEntries(32),
);

/**
 * Returns the outlines by `<resource>.<group>`. Also passes every secret value to `redactor.learn`,
 * and every name to `redactor.spare`.
 */
export async function readObjects(
  dataDir: string,
  redactor: Redactor,
): Promise<Map<string, Outlines>> {
  const request = { method: 'POST', path: OBJECTS_PATH } as const;
  const chunks = await streamControl(controlSocketPath(dataDir), request);
  const kinds = new Map<string, Outlines>();
  for await (const line of linesOf(chunks)) {
    const tab = line.indexOf('\t');
    const [key, object] = [JSON.parse(line.slice(0, tab)), JSON.parse(line.slice(tab))];
    for (const secret of secretsIn(key, object)) redactor.learn(secret);
    for (const name of namesIn(object)) redactor.spare(name);
    const { plural, group } = parseKey(key) ?? {};
    const name = group ? `${plural}.${group}` : `${plural}`;
    const kind = kinds.get(name) ?? { count: 0, lines: [] };
    kinds.set(name, kind);
    if (++kind.count <= OBJECTS_OF_KIND_MAX)
      kind.lines.push(JSON.stringify(outlineOf(key, object)));
  }
  return kinds;
}

/**
 * Fetches a node's report. Rejects if the report is missing, incomplete, too large or malformed.
 */
export async function readReport(dataDir: string, node: string): Promise<MachineReport> {
  const packed = await streamControl(controlSocketPath(dataDir), {
    method: 'POST',
    path: REPORT_PATH,
    body: { node },
    deadlineMs: REPORT_DEADLINE_MS,
    signal: AbortSignal.timeout(2 * REPORT_DEADLINE_MS),
  });
  const chunks: Buffer[] = [];
  let bytes = 0;
  await pipeline(packed, createGunzip(), async (unpacked: AsyncIterable<Buffer>) => {
    for await (const chunk of unpacked) {
      bytes += chunk.length;
      if (bytes > REPORT_BYTES_MAX) throw new Error('its report is too large');
      chunks.push(chunk);
    }
  });
  return v.parse(REPORT, JSON.parse(Buffer.concat(chunks).toString()));
}

/** Splits at `\n` only. `node:readline` also splits at U+2028, which any object may contain. */
async function* linesOf(chunks: AsyncIterable<Buffer>): AsyncIterable<string> {
  const decoder = new TextDecoder();
  let rest = '';
  for await (const chunk of chunks) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n');
    rest = lines.pop() ?? '';
    yield* lines;
  }
}
