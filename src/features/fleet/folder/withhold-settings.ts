/**
 * Keeps `fleet.yaml` out of a chart: it has the values of all sites, and every site gets the chart.
 * Copies hide in an editor's backups, in a repository's history, and in archives such as the one
 * that `helm package .` leaves in the folder.
 */

import { basename, dirname } from 'node:path';
import { decodeText } from '../../../lib/decode-text.ts';
import { isRecord } from '../../../lib/is-record.ts';
import { readYaml } from '../../../lib/read-yaml.ts';
import {
  ARCHIVE_BYTES_MAX,
  type ArchiveEntry,
  ArchiveTooLarge,
  isArchive,
  packEntries,
  unpackEntries,
} from './pack-chart.ts';

export type CleanChart = {
  readonly chart: Buffer;
  /** The paths that were left out, without the archive's top folder. */
  readonly withheld: readonly string[];
};

/** Also `fleet.yaml~`, `#fleet.yaml#`, `.fleet.yaml.swp` and `fleet.yaml.orig`. */
const SETTINGS_OR_BACKUP = /^[.#]*fleet\.ya?ml/i;
const HISTORY = /^(.*\/)?\.(git|hg|svn)(?=\/)/;
/** The fields whose values are meant for some sites only. */
const FIELDS = ['valuesByLabel', 'valuesBySite', 'targetCustomizations'];
const FIELD_AT_TOP = new RegExp(`^(${FIELDS.join('|')})\\s*:`, 'm');
/** Each `helm package .` also packs the archives that earlier runs left, so they nest deeply. */
const NESTING_MAX = 16;

/**
 * Removes settings files and version control folders from a chart's archive, and from archives in
 * it. Returns the same bytes if there is nothing to remove, or if they are not an archive. Nested
 * archives share the limit `bytesMax`, since they are in memory together.
 */
export async function withholdSettings(
  chart: Buffer,
  depth = 0,
  bytesMax = ARCHIVE_BYTES_MAX,
): Promise<CleanChart> {
  if (depth > NESTING_MAX)
    throw new Error(`it has archives within ${NESTING_MAX} others; delete old .tgz files`);
  const entries = await unpackEntries(chart, bytesMax).catch((error: unknown): ArchiveEntry[] => {
    if (error instanceof ArchiveTooLarge) throw error;
    return [];
  });
  const bytesLeft = entries.reduce((left, { bytes }) => left - bytes.length, bytesMax);
  const paths = entries.map(({ header }) => header.name);
  const roots = new Set(paths.filter((path) => basename(path) === 'Chart.yaml').map(dirname));
  const kept: ArchiveEntry[] = [];
  const withheld = new Set<string>();
  for (const entry of entries) {
    const path = entry.header.name.replace(/^[^/]*\//, '');
    const history = HISTORY.exec(path)?.[0];
    if (history !== undefined || isSettings(entry, roots)) {
      withheld.add(history ?? path);
    } else if (isArchive(path)) {
      const inner = await withholdSettings(entry.bytes, depth + 1, bytesLeft);
      kept.push({ ...entry, bytes: inner.chart });
      for (const name of inner.withheld) withheld.add(`${name} in ${path}`);
    } else kept.push(entry);
  }
  return { chart: withheld.size > 0 ? await packEntries(kept) : chart, withheld: [...withheld] };
}

/**
 * True if the entry is a `fleet.yaml` or a copy of one, by its name or by its fields. The name
 * counts only next to a Chart.yaml: `templates/fleet.yaml` is an ordinary template.
 */
function isSettings(
  { header: { name }, bytes }: ArchiveEntry,
  roots: ReadonlySet<string>,
): boolean {
  if (roots.has(dirname(name))) {
    if (SETTINGS_OR_BACKUP.test(basename(name))) return true;
    if (basename(name) === 'values.yaml') return false;
  }
  try {
    const text = decodeText(bytes);
    if (!FIELDS.some((field) => text.includes(field))) return false;
    // A copy that was saved in the middle of an edit may be no valid YAML.
    if (FIELD_AT_TOP.test(text)) return true;
    const value = readYaml(text);
    return isRecord(value) && FIELDS.some((field) => field in value);
  } catch {
    return false;
  }
}
