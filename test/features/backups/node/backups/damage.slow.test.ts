import t from 'tap';
import { testDamage } from './damage.ts';

t.setTimeout(0);
testDamage(t);
