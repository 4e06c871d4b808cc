/**
 * What the controllers of features use of the deployment engine. This file loads the whole engine, so
 * import values from here only in a controller that is loaded on demand.
 */

export type { Located } from './applications.ts';
export { Applier, type ApplyResult, type Refusal } from './applier.ts';
export { DRIFT_DELAY_MS, DriftWatch } from './drift-watch.ts';
export type { ObjectApi, ObjectName, Writer } from './object-api.ts';
export { type ApplierComponents, targetOf } from './object-writer.ts';
export { Owner } from './ownership.ts';
export { PRUNE_DELAY_MS, PruneDelay } from './prune-delay.ts';
export { writersOf } from './source-rights.ts';
export { type SourceChange, watchSources } from './source-watch.ts';
export { sourcesIn, stampOf } from './sources.ts';
