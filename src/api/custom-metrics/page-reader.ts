/** Reduces a Prometheus page to the totals behind one metric name, line by line. Pure. */

import { matchesSelector, type Selector } from '../../resources/common/labels.ts';

/** Sums over the selected series, by upper bound; gauges and counters have only the bound +Inf. */
export type Totals = {
  readonly kind: 'gauge' | 'counter' | 'histogram';
  readonly sums: ReadonlyMap<number, number>;
};

type Candidate = {
  kind: Totals['kind'];
  isOnPage: boolean;
  readonly sums: Map<number, number>;
};

const BUCKETS_MAX = 100;
const RATE = /_per_second$/;
const QUANTILE = /_p(\d\d|999)$/;
const TYPE_LINE = /^# TYPE (\S+) (\w+)/;
const LABEL = /\s*(\w+)\s*=\s*"((?:[^"\\]|\\.)*)"\s*,?/y;

/** The quantile that a name asks for: 0.95 for `latency_p95`. */
export function quantileOf(metric: string): number {
  return Number(`0.${QUANTILE.exec(metric)?.[1]}`);
}

/** Reads one page. Malformed lines and values that are not finite are ignored. */
export class PageReader {
  /** The series names that may stand behind the metric, in order of preference. */
  readonly #candidates = new Map<string, Candidate>();
  readonly #selector: Selector;

  /** `selector` chooses series by their labels. */
  constructor(metric: string, selector: Selector) {
    this.#selector = selector;
    const add = (name: string, kind: Totals['kind']) =>
      this.#candidates.set(name, { kind, isOnPage: false, sums: new Map() });
    add(metric, metric.endsWith('_total') ? 'counter' : 'gauge');
    if (RATE.test(metric)) {
      for (const suffix of ['_total', '_count', '']) add(metric.replace(RATE, suffix), 'counter');
    } else if (QUANTILE.test(metric)) add(metric.replace(QUANTILE, '_bucket'), 'histogram');
    else add(`${metric}_total`, 'counter');
  }

  /** Undefined if the page lacks the metric. If the selector matches no series, the sum is zero. */
  get totals(): Totals | undefined {
    const found = [...this.#candidates.values()].filter(({ isOnPage }) => isOnPage);
    return found.find(({ sums }) => sums.size > 0) ?? found[0];
  }

  /** Throws for a histogram with too many buckets. */
  read(line: string): void {
    if (line.startsWith('#')) {
      this.#readType(line);
      return;
    }
    const nameEnd = line.search(/[{ \t]/);
    const candidate = nameEnd < 0 ? undefined : this.#candidates.get(line.slice(0, nameEnd));
    const sample = candidate && parseSample(line.slice(nameEnd).trim());
    if (candidate === undefined || sample === undefined) return;
    candidate.isOnPage = true;
    if (!matchesSelector(this.#selector, sample.labels)) return;
    const { sums, kind } = candidate;
    const le = kind === 'histogram' ? sample.labels['le'] : '+Inf';
    const bound = le === '+Inf' ? Number.POSITIVE_INFINITY : Number(le);
    if (!Number.isNaN(bound)) sums.set(bound, (sums.get(bound) ?? 0) + sample.value);
    if (sums.size > BUCKETS_MAX) throw new Error(`the histogram has over ${BUCKETS_MAX} buckets`);
  }

  /** Counters with labels have no series before their first event, but may be declared. */
  #readType(line: string): void {
    const [, name = '', type] = TYPE_LINE.exec(line) ?? [];
    if (type === 'histogram') {
      this.#declare(`${name}_bucket`, 'histogram');
      this.#declare(`${name}_count`, 'counter');
    } else if (type === 'counter') this.#declare(name, type);
    else if (type === 'gauge' && name.endsWith('_total')) this.#declare(name, type);
  }

  #declare(name: string, kind: Totals['kind']): void {
    const candidate = this.#candidates.get(name);
    if (candidate === undefined || (kind === 'histogram' && candidate.kind !== kind)) return;
    candidate.kind = kind;
    candidate.isOnPage = true;
  }
}

/** Parses `{label="text",...} value [timestamp]`; the labels are optional. */
function parseSample(text: string): { labels: Record<string, string>; value: number } | undefined {
  const labels: Record<string, string> = Object.create(null);
  if (text.startsWith('{')) {
    let end = 1;
    LABEL.lastIndex = end;
    for (let pair = LABEL.exec(text); pair !== null; pair = LABEL.exec(text)) {
      // Escape sequences are not decoded: no selector can contain such characters anyway.
      labels[pair[1] ?? ''] = pair[2] ?? '';
      end = LABEL.lastIndex;
    }
    text = text.slice(end).trimStart();
    if (!text.startsWith('}')) return undefined;
    text = text.slice(1);
  }
  const value = Number.parseFloat(text);
  return Number.isFinite(value) ? { labels, value } : undefined;
}
