/** The registry of a thread's metrics, and the pages that are served from it. */

import { type Family, familiesText, Instruments, joinPieces, type Metric } from './instruments.ts';
import { registerProcessMetrics } from './process-metrics.ts';

/** The programs of Kubernetes whose work this process does. Each has a metrics page. */
export type Component = 'apiserver' | 'controller-manager' | 'scheduler' | 'kubelet' | 'proxy';

/**
 * Metrics from outside this thread: what another thread has read from its registry, or the finished
 * text of another program, whose metrics have names of their own.
 */
export type Source = () => Promise<readonly Family[] | string>;

/** How long a source may take. */
const SOURCE_MS = 1000;

export class Registry {
  /** The metrics that belong to no single component. */
  readonly own = new Instruments();
  readonly #components: Partial<Record<Component, Instruments>> = {};
  readonly #sources: Source[] = [];

  instruments(component: Component): Instruments {
    this.#components[component] ??= new Instruments();
    return this.#components[component];
  }

  /** Adds to the own metrics at each scrape. A source that fails or is late is left out. */
  include(source: Source): void {
    this.#sources.push(source);
  }

  /**
   * A page in pieces. Those of API server and kubelet have all of the own metrics, the others only
   * `process_*`. `probes` is the kubelet's page for `prober_*`.
   */
  async page(name: Component | 'probes'): Promise<Iterable<string>> {
    const isProbe = (metric: Metric) => metric.name.startsWith('prober_');
    if (name === 'probes') return this.instruments('kubelet').text(isProbe);
    const own =
      name === 'apiserver' || name === 'kubelet'
        ? await this.#ownWithSources()
        : this.own.text((metric) => metric.name.startsWith('process_'));
    return joinPieces([own, this.instruments(name).text((metric) => !isProbe(metric))]);
  }

  /** A metric that several threads have is one family, as the format demands. */
  async #ownWithSources(): Promise<Iterable<string>> {
    const answers = [[...this.own.read()], ...(await Promise.all(this.#sources.map(answerOf)))];
    const families = new Map<string, Family>();
    for (const { metric, samples } of answers.filter((one) => typeof one !== 'string').flat()) {
      const earlier = families.get(metric.name)?.samples ?? [];
      families.set(metric.name, { metric, samples: [...earlier, ...samples] });
    }
    const texts = answers.filter((one) => typeof one === 'string');
    return joinPieces([familiesText(families.values()), texts]);
  }
}

/** A registry with `process_*` and `nodejs_*`. One per node. */
export function createMetrics(): Registry {
  const registry = new Registry();
  registerProcessMetrics(registry.own);
  return registry;
}

/** A thread that hangs must not delay the metrics of the others. */
function answerOf(source: Source): ReturnType<Source> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, SOURCE_MS, '');
    source()
      .then(resolve, () => resolve(''))
      .finally(() => clearTimeout(timer));
  });
}
