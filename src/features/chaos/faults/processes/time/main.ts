/** The helper process (companion) that carries out a TimeChaos. */

import { serve } from '../serve.ts';
import type { TimeFault } from './patch.ts';
import { Shifter } from './shifter.ts';

await serve<TimeFault>((orders, count) => new Shifter(orders, count));
