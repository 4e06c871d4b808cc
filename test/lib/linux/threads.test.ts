import { readFileSync } from 'node:fs';
import t from 'tap';
import { threadsOf } from '../../../src/lib/linux/threads.ts';

t.test('threads: the runnable ones and all are read from /proc/loadavg', async (t) => {
  t.strictSame(threadsOf('9.1 0.2 0.3 12/345 999\n'), { runnable: 12, all: 345 });
  t.equal(threadsOf(''), undefined);
  t.ok(threadsOf(readFileSync('/proc/loadavg', 'utf8'))?.runnable, 'the reader itself runs');
});
