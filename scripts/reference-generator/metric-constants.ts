/**
 * Finds the metrics that the product defines. Each metric is a constant of its module, alone or in
 * a table, and is not exported. So these modules are loaded a second time, with an added export of
 * all their constants.
 */

import { globSync, readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import type { Metric } from '../../src/lib/instruments.ts';

const ROOT = new URL('../../', import.meta.url);
const DEFINES_METRICS = /^import [^;]*\b(Metric|counter|gauge)\b[^;]*\/instruments\.ts';/m;
const CONSTANT = /(?<=^(?:export )?const )[A-Z][A-Z\d_]*\b/gm;
const OPENED = '?constants';

/** Returns the metrics of src/ and agents/, in the order of files and lines. */
export async function definedMetrics(): Promise<Metric[]> {
  const modules = globSync('{src,agents}/**/*.ts', { cwd: ROOT })
    .sort()
    .map((file) => new URL(file, ROOT))
    .filter((url) => DEFINES_METRICS.test(readFileSync(url, 'utf8')));
  const hooks = registerHooks({
    load(url, context, next) {
      if (!url.endsWith(OPENED)) return next(url, context);
      const text = readFileSync(new URL(url), 'utf8');
      const source = `${text}\nexport default [${text.match(CONSTANT) ?? []}];`;
      return { format: 'module-typescript', source, shortCircuit: true };
    },
  });
  try {
    const opened = await Promise.all(modules.map((url) => import(`${url}${OPENED}`)));
    return opened.flatMap((module) => metricsIn(module.default));
  } finally {
    hooks.deregister();
  }
}

function metricsIn(value: unknown): Metric[] {
  if (typeof value !== 'object' || value === null) return [];
  if ('name' in value && 'type' in value && 'help' in value) return [value as Metric];
  return Object.values(value).flatMap(metricsIn);
}
