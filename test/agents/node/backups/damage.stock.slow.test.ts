import { dirname } from 'node:path';
import t from 'tap';
import { stockProgram } from '../../../support/stock-program.ts';
import { testDamage } from './damage.ts';

t.setTimeout(0);
const { PATH } = process.env;
process.env['PATH'] = `${dirname(stockProgram('restic'))}:${PATH}`;
t.teardown(() => Object.assign(process.env, { PATH }));
testDamage(t);
