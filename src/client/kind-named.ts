/** Lets code that handles any kind, such as the garbage collector, call the typed client. */

import type { KindName } from './types.ts';

/** A kind that is known only at run time: a built-in one ('Pod'), or the name of a definition. */
export const kindNamed = (name: string): KindName => name as KindName;
