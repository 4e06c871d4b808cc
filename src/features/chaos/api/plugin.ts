/**
 * The admission plugin for the chaos kinds. admit.ts is loaded when the first such object is
 * written.
 */

import type { AdmissionPlugin } from '../../../api/admission/types.ts';
import { CHAOS_KINDS } from '../kinds/kinds.ts';

const DEFINITIONS: ReadonlySet<string | undefined> = new Set(Object.values(CHAOS_KINDS));

/**
 * All checks of a spec run in `mutate`, before the schema is validated. That way the error for a
 * misspelt field names that field, and not only the required field that is then missing. No later
 * plugin changes these objects.
 */
export const chaosExperiments: AdmissionPlugin = {
  name: 'ChaosExperiments',
  handles: ({ kind }, operation) =>
    operation !== 'delete' && DEFINITIONS.has(kind.custom?.definition),
  mutate: async (request) => (await import('./admit.ts')).admitObject(request),
  validateSubresource: async (request) => (await import('./admit.ts')).admitStatus(request),
};
