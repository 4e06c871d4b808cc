/** The schemas of messages: what a later release may add, and what no peer may send. */

import t from 'tap';
import {
  expectMessage,
  HELLO,
  JOIN_REQUEST,
} from '../../../../src/features/fleet/cluster/sites/wire/protocol.ts';
import {
  BUNDLE_ASSIGNMENTS,
  BUNDLE_REPORTS,
} from '../../../../src/features/fleet/kinds/bundle-sections.ts';
import { fits } from '../../../../src/features/fleet/kinds/messages.ts';
import { SERVICES_REPORT } from '../../../../src/features/fleet/kinds/services.ts';

const ORDERED = { name: 'shop', sequence: 1 };

t.test(
  'fleet messages: one of a later release is taken, and keeps its unknown fields',
  async (t) => {
    const instance = 'a'.repeat(16);
    const hello = {
      protocols: [1],
      site: 'north',
      version: '9.0.0',
      instance,
      digests: {},
      more: 1,
    };
    t.strictSame(expectMessage(hello, HELLO), hello);
    t.ok(fits(BUNDLE_ASSIGNMENTS.schema, [{ ...ORDERED, removed: true, more: 1 }]));
  },
);

t.test('fleet messages: labels are a bounded map of strings, whatever their keys', async (t) => {
  const takes = (labels: unknown) => fits(JOIN_REQUEST, { site: 'a', id: '', secret: '', labels });
  const many = Object.fromEntries(Array.from({ length: 33 }, (_, index) => [`k${index}`, '']));
  t.ok(takes({ region: 'north' }));
  for (const bad of [['north'], { constructor: {} }, many, null]) t.notOk(takes(bad));
});

t.test('fleet messages: an assignment is either a removal or a revision', async (t) => {
  const digest = `sha256:${'0'.repeat(64)}`;
  const revision = { ...ORDERED, revision: 'shop-1', digest, deadlineSeconds: 60 };
  t.ok(fits(BUNDLE_ASSIGNMENTS.schema, [revision]));
  t.notOk(fits(BUNDLE_ASSIGNMENTS.schema, [{ ...revision, removed: false }]));
});

t.test('fleet messages: the hub takes less of a report than a SiteBundle does', async (t) => {
  const report = { ...ORDERED, assignment: '', state: 'Ready', reason: '', message: '' };
  t.ok(fits(BUNDLE_REPORTS.schema, [{ ...report, removalToken: 'r1' }]));
  for (const bad of [
    { name: 'a'.repeat(54) },
    { sequence: -1 },
    { removalToken: 'r 1' },
    { drift: Array(100).fill('') },
  ])
    t.notOk(fits(BUNDLE_REPORTS.schema, [{ ...report, ...bad }]), Object.keys(bad).join());
});

t.test(
  "fleet messages: unknown fields count towards the size of an export's properties",
  async (t) => {
    const takes = (more: string) => {
      const properties = { type: 'Headless', ports: [], more };
      const exported = { service: 'a/b', created: '2026-01-01T00:00:00Z', ready: true, properties };
      return fits(SERVICES_REPORT.schema, { exports: [exported] });
    };
    t.strictSame([takes('a'), takes('a'.repeat(4096))], [true, false]);
  },
);
