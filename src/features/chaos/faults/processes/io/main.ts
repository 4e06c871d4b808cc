/** The helper process (companion) that carries out an IOChaos. */

import { serve } from '../serve.ts';
import type { IoFault } from './fault.ts';
import { Tracer } from './tracer.ts';

await serve<IoFault>(({ fault }, count) => new Tracer(fault, count));
