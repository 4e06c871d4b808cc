/** Admission of the chaos kinds. Its code is loaded for the first of their objects. */

import type { AdmissionPlugin } from '../../../api/admission/types.ts';
import { CHAOS_KINDS } from '../kinds/kinds.ts';

const DEFINITIONS: ReadonlySet<string | undefined> = new Set(Object.values(CHAOS_KINDS));

/**
 * Does all its work before the schema's validation, so that a misspelt field is named, and not only
 * the required one that is missing. No plugin after it changes these objects.
 */
export const chaosExperiments: AdmissionPlugin = {
  name: 'ChaosExperiments',
  handles: ({ kind }, operation) =>
    operation !== 'delete' && DEFINITIONS.has(kind.custom?.definition),
  mutate: async (request) => (await import('./admit.ts')).admitObject(request),
  validateSubresource: async (request) => (await import('./admit.ts')).admitStatus(request),
};
