/** A volume whose copies on a and b differ, until an operator chooses one. */

import t from 'tap';
import { transition } from '../../../../src/features/volumes/kinds/transitions.ts';
import type { VolumeStatus } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import {
  refuseChoice,
  refuseScrub,
  reportVolume,
} from '../../../../src/resources/storage/replicated/report.ts';
import { describeCopies } from '../../../../src/resources/storage/replicated/summary.ts';
import { volumeWith } from '../../../support/stored-volumes.ts';
import { after, announce, broken, context, digested, key, scrubbed } from './histories.ts';

const differing = after(digested, scrubbed);
/** b has fallen behind, and c is a clone of a. */
const cloned = after(
  differing,
  { kind: 'drop', key, link: 3, reason: 'it is down' },
  broken('b', 'it is kept as it is until a copy is chosen, since a scrub found a difference'),
  { kind: 'add', node: 'c' },
  announce('c', 5),
  { kind: 'caught-up', key, link: 5, receiverKey: 'receiver-c' },
);
const reportOf = (status: VolumeStatus) => reportVolume({ ...volumeWith([]), status }, context);

t.test('scrub: no later scrub takes the place of a choice', async (t) => {
  for (const status of [differing, cloned]) {
    t.equal(transition(status, { kind: 'request-scrub' }, context), undefined);
    t.match(refuseScrub(reportOf(status)), /a and b differ.*skein volume choose/);
  }
});

t.test('scrub: a copy that differs gets no receiver, with whichever file', async (t) => {
  for (const diskId of ['disk-b', 'new']) {
    t.equal(transition(cloned, { ...announce('b', 4), diskId }, context), undefined);
  }
});

t.test('scrub: both sides can be chosen, and a clone is no third opinion', async (t) => {
  const report = reportOf(cloned);
  const plain = { force: false };
  for (const node of ['a', 'b']) t.equal(refuseChoice(report, node, plain), undefined);
  t.match(report.copies[1]?.prospect, { loses: /all writes since .* the blocks that differ/ });
  t.match(report.copies[2]?.notes.join(), /filled from the primary after the scrub/);
  t.match(refuseChoice(reportOf(after(cloned, broken('b'))), 'b', plain), /risky/);
});

t.test('scrub: the summary marks the copies that differ', async (t) => {
  t.equal(describeCopies(cloned, context), 'a:Primary(differs),b:OutOfDate(differs),c:InSync');
});
