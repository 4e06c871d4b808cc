import t from 'tap';
import { isExiting, parseProcessStat } from '../../../src/lib/linux/process-stat.ts';

const textOf = ({ name = 'node', state = 'S', threads = 1, flags = 0x400000 }) =>
  `123 (${name}) ${state} 1 120 110 0 -1 ${flags} 90 0 0 0 7 3 0 0 20 0 ${threads} 0 98765 5726208 230\n`;
const RUNNING = { pid: 123, parent: 1, group: 120, startTime: '98765' };

t.test('process stat: the fields are found behind a program name of any kind', async (t) => {
  for (const name of ['node', 'a) Z (c', ') 1 2', '']) {
    t.strictSame(parseProcessStat(textOf({ name })), RUNNING, name);
  }
});

t.test('process stat: a zombie has ended when no other thread is left', async (t) => {
  t.strictSame(parseProcessStat(textOf({ state: 'Z', threads: 2 })), RUNNING);
  t.equal(parseProcessStat(textOf({ state: 'Z' })), undefined);
  t.equal(parseProcessStat(textOf({ state: 'X', threads: 0 })), undefined);
});

t.test('process stat: an incomplete text is no process', async (t) => {
  t.equal(parseProcessStat(''), undefined);
  t.equal(parseProcessStat(textOf({}).slice(0, 40)), undefined);
});

t.test('process stat: a process that still runs may be exiting', async (t) => {
  t.notOk(isExiting(textOf({ state: 'R' })));
  t.ok(isExiting(textOf({ state: 'R', flags: 0x40040c })));
  t.notOk(isExiting(''));
});
