/** All cases share one HAProxy; each has hosts and backends of its own. */

import t from 'tap';
import { enterNamespaces } from '../../../../support/unshared.ts';
import { createProxy } from '../haproxy/harness.ts';
import { accessCases } from './access-cases.ts';
import { actionCases } from './action-cases.ts';
import { bodyCases } from './body-cases.ts';
import { changeCases } from './change-cases.ts';
import { Fixture } from './fixture.ts';
import { hostileCases } from './hostile-cases.ts';
import { limitCases } from './limit-cases.ts';
import { matchCases } from './match-cases.ts';
import { screenCases } from './screen-cases.ts';

enterNamespaces(import.meta.filename);
t.setTimeout(0);
const fixture = new Fixture(t, await createProxy(t));

for (const cases of [
  matchCases,
  screenCases,
  actionCases,
  changeCases,
  accessCases,
  limitCases,
  bodyCases,
  hostileCases,
]) {
  cases(t, fixture);
}
