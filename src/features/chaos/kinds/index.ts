/** Lazy loaders for the chaos kinds. A kind's schema is imported only when its loader is called. */

import type { KindLoaders } from '../../../resources/declared/kind.ts';
import { CHAOS_KINDS, type ChaosKind } from './kinds.ts';

export const CHAOS_LOADERS: KindLoaders = Object.fromEntries(
  (Object.keys(CHAOS_KINDS) as ChaosKind[]).map((kind) => [
    CHAOS_KINDS[kind],
    async () => (await import('./declarations.ts')).declarationOf(kind),
  ]),
);
