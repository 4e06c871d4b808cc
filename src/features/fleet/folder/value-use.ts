/** Compares the values of a Bundle with the places in its files that ask for values. */

import { ANY_PLACEHOLDER } from '../../../extension/releases/placeholders.ts';
import type { RevisionSettings } from '../kinds/bundle.ts';
import { unpackFiles } from '../kinds/bundle-content.ts';
import { unpackEntries } from './pack-chart.ts';
import type { FolderBundle } from './read-folder.ts';

export type ValueUse = {
  /** True if a placeholder or a chart's template refers to the top-level value of this key. */
  mentions(key: string): boolean;
  /** Returns warnings about placeholders that are never filled, and about unused values. */
  warnings(settings: RevisionSettings): string[];
};

/** Packed subcharts are not searched. Rejects as `unpackFiles` does. */
export async function valueUseOf({ content, settings }: FolderBundle): Promise<ValueUse> {
  const contents = [content, ...(settings.overlays ?? []).flatMap((one) => one.content ?? [])];
  const charts = contents.flatMap(({ chart }) => (chart ? [Buffer.from(chart, 'base64')] : []));
  const manifests = (await Promise.all(contents.map(unpackFiles))).flatMap((one) => [
    ...one.values(),
  ]);
  const ofChart = (await Promise.all(charts.map((one) => unpackEntries(one))))
    .flat()
    .map(({ header, bytes }) => ({
      path: header.name.replace(/^[^/]*\//, ''),
      text: String(bytes),
    }))
    .filter(({ path }) => !/(\.md|NOTES\.txt)$/.test(path));
  const all = [...manifests, ...ofChart.map(({ text }) => text)].join('\n');
  const keys = new Set(all.match(/(?<=\.[Vv]alues\.)[\w-]+/g));
  const mentions = (key: string) => keys.has(key.replace(/[^\w-].*/s, ''));
  const unfilled = ofChart.flatMap(({ path, text }) => {
    const [found] = text.replace(/(^| )#.*/gm, '').match(ANY_PLACEHOLDER) ?? [];
    if (found === undefined) return [];
    return `${path}: nothing fills ${found} in the files of a chart; move it into the values of fleet.yaml, and read it from .Values`;
  });
  return {
    mentions,
    warnings({ values, valuesByLabel = [], valuesBySite = {}, overlays = [] }) {
      // A chart, or a placeholder for all values, can use a value without naming it. So unused
      // values cannot be detected then.
      if (charts.length > 0 || /\$\{fleet\.values[\s|}]/.test(all)) return unfilled;
      const layers = [
        values,
        ...[...valuesByLabel, ...overlays].map((one) => one.values),
        ...Object.values(valuesBySite),
      ];
      return [...new Set(layers.flatMap((layer) => Object.keys(layer ?? {})))]
        .filter((key) => !mentions(key))
        .map((key) => `the value ${key} has no effect: no file has \${fleet.values.${key}}`);
    },
  };
}
