/**
 * Metrics and their text format for Prometheus. A series is looked up once and then costs an
 * addition, and a page of megabytes is rendered piece by piece.
 */

export type Metric = {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  /** Label names. Default: none. */
  readonly labels?: readonly string[];
  /** Upper bounds of a histogram, ascending, without +Inf. */
  readonly buckets?: readonly number[];
};

/** A value that is computed for a scrape, with its label values. */
export type Reading = readonly [value: number, ...labelValues: string[]];

/** The state of a series at a scrape. */
export type Sample = {
  readonly labelValues: readonly string[];
  readonly value: number;
  readonly counts?: readonly number[];
};

/** A metric with its samples. It can be sent to another thread. */
export type Family = { readonly metric: Metric; readonly samples: readonly Sample[] };

/** Returns the value of a metric without labels, or its series. */
type Collector = () => number | readonly (Reading | Sample)[];

export const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

/** Further series of a metric are merged into one, whose labels are all `other`. */
export const SERIES_MAX = 4000;

/** Prometheus' default. */
export const DEFAULT_BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

/** One combination of label values. */
export class Series {
  /** The value of a counter or gauge, the sum of a histogram. */
  value = 0;
  /** Observations per bucket, not cumulative; the last is +Inf. */
  readonly counts: number[];
  readonly labelValues: readonly string[];
  readonly #buckets: readonly number[];

  constructor(labelValues: readonly string[], buckets: readonly number[] = []) {
    this.labelValues = labelValues;
    this.#buckets = buckets;
    this.counts = new Array(buckets.length + 1).fill(0);
  }

  add(amount = 1): void {
    this.value += amount;
  }

  observe(amount: number): void {
    const buckets = this.#buckets;
    let at = 0;
    while (at < buckets.length && amount > (buckets[at] ?? 0)) at++;
    this.counts[at] = (this.counts[at] ?? 0) + 1;
    this.value += amount;
  }
}

type Instrument = { readonly series: Map<string, Series>; readonly collectors: Set<Collector> };

/** The metrics of a page. A `Metric` is a constant of its module, and appears at its first use. */
export class Instruments {
  readonly #instruments = new Map<Metric, Instrument>();
  readonly #declared = new Set<Metric>();

  /** Lists a metric's HELP and TYPE even while it has no series. */
  declare(metric: Metric): void {
    this.#instrument(metric);
    this.#declared.add(metric);
  }

  /** The series with these label values, in the order of `metric.labels`; it starts at zero. */
  of(metric: Metric, ...labelValues: string[]): Series {
    const { series } = this.#instrument(metric);
    const known = series.get(keyOf(labelValues));
    if (known !== undefined) return known;
    const values = series.size < SERIES_MAX ? labelValues : labelValues.map(() => 'other');
    const added = series.get(keyOf(values)) ?? new Series(values, metric.buckets);
    series.set(keyOf(values), added);
    return added;
  }

  /** Removes a series whose object is gone. */
  remove(metric: Metric, { labelValues }: Series): void {
    this.#instrument(metric).series.delete(keyOf(labelValues));
  }

  /** Calls `read` for each scrape, until the returned function is called. */
  collect(metric: Metric, read: Collector): () => void {
    const { collectors } = this.#instrument(metric);
    collectors.add(read);
    return () => void collectors.delete(read);
  }

  /** Reads one metric after the other, in the order of their first use. Default: all. */
  *read(includes: (metric: Metric) => boolean = () => true): Generator<Family> {
    for (const [metric, { series, collectors }] of this.#instruments) {
      if (!includes(metric)) continue;
      const samples = [...series.values(), ...[...collectors].flatMap(samplesOf)];
      if (samples.length > 0 || this.#declared.has(metric)) yield { metric, samples };
    }
  }

  /** The text of what `read` returns. */
  text(includes?: (metric: Metric) => boolean): Generator<string> {
    return familiesText(this.read(includes));
  }

  #instrument(metric: Metric): Instrument {
    let instrument = this.#instruments.get(metric);
    if (instrument === undefined) {
      instrument = { series: new Map(), collectors: new Set() };
      this.#instruments.set(metric, instrument);
    }
    return instrument;
  }
}

/** Defines a counter. */
export function counter(name: string, help: string, labels: readonly string[] = []): Metric {
  return { name, type: 'counter', help, labels };
}

/** Defines a gauge. */
export function gauge(name: string, help: string, labels: readonly string[] = []): Metric {
  return { name, type: 'gauge', help, labels };
}

/** The text format of Prometheus, one series at a time. */
export function* familiesText(families: Iterable<Family>): Generator<string> {
  for (const { metric, samples } of families) {
    yield headerText(metric);
    for (const sample of samples) yield seriesText(metric, sample);
  }
}

/**
 * Multiplies step by step, as Go's client does, so that the `le` labels have the same rounding
 * errors.
 */
export function exponentialBuckets(start: number, factor: number, count: number): number[] {
  const bounds: number[] = [];
  for (let bound = start; bounds.length < count; bound *= factor) bounds.push(bound);
  return bounds;
}

/** The pieces of several texts, lazily. */
export function* joinPieces(texts: readonly Iterable<string>[]): Generator<string> {
  for (const text of texts) yield* text;
}

/** The HELP and TYPE lines. */
export function headerText({ name, help, type }: Metric): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
}

/** `name="value"`, escaped. */
export function labelPair(name: string, value: string): string {
  const text = /["\\\n]/.test(value)
    ? value.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n')
    : value;
  return `${name}="${text}"`;
}

/** One line; `pairs` come from `labelPair`. */
export function sampleText(name: string, pairs: readonly string[], value: number | string): string {
  return pairs.length === 0 ? `${name} ${value}\n` : `${name}{${pairs.join(',')}} ${value}\n`;
}

function samplesOf(collect: Collector): readonly Sample[] {
  const read = collect();
  if (typeof read === 'number') return [{ value: read, labelValues: [] }];
  return read.map((one) =>
    'value' in one ? one : { value: one[0], labelValues: one.slice(1) as string[] },
  );
}

function keyOf(labelValues: readonly string[]): string {
  return labelValues.join('\0');
}

function labelPairs({ labels = [] }: Metric, values: readonly string[]): string[] {
  return labels.map((label, at) => labelPair(label, values[at] ?? ''));
}

function seriesText(metric: Metric, { labelValues, counts = [], value }: Sample): string {
  const { name, buckets } = metric;
  const pairs = labelPairs(metric, labelValues);
  if (buckets === undefined) return sampleText(name, pairs, value === Infinity ? '+Inf' : value);
  const head = `${name}_bucket{${[...pairs, 'le="'].join(',')}`;
  let total = 0;
  let text = '';
  for (const [at, count] of counts.entries()) {
    total += count;
    text += `${head}${boundText(buckets[at])}"} ${total}\n`;
  }
  return text + sampleText(`${name}_sum`, pairs, value) + sampleText(`${name}_count`, pairs, total);
}

/** Go's notation, since queries match `le` as text. */
function boundText(bound: number | undefined): string {
  if (bound === undefined) return '+Inf';
  if (bound === 0 || (bound >= 1e-4 && bound < 1e6)) return String(bound);
  return bound.toExponential().replace(/e([+-])(\d)$/, (_, sign, digit) => `e${sign}0${digit}`);
}
