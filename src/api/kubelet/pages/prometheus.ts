/** The text format of Prometheus. Pure. */

import { headerText, labelPair, sampleText } from '../../../lib/instruments.ts';

export type Labels = Readonly<Record<string, string>>;
export type Sample = {
  readonly labels: Labels;
  readonly value: number;
  /** Timestamp of the sample; absent: the time of the scrape. */
  readonly atMs?: number;
};

export type Family = {
  readonly name: string;
  readonly type: 'counter' | 'gauge';
  readonly help: string;
  readonly samples: readonly Sample[];
};

/** The metric families as text; those without a sample are omitted. */
export function prometheusText(families: readonly Family[]): string {
  let text = '';
  for (const family of families.filter(({ samples }) => samples.length > 0)) {
    text += headerText(family);
    for (const { labels, value, atMs } of family.samples) {
      const pairs = Object.entries(labels).map((label) => labelPair(...label));
      text += sampleText(
        family.name,
        pairs,
        atMs === undefined ? value : `${value} ${Math.trunc(atMs)}`,
      );
    }
  }
  return text;
}
