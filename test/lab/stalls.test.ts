import t from 'tap';
import { isLongStall, LOOP_CPU_MS_MAX } from '../../src/lab/access.ts';

t.test("lab: a node's log tells of loops that its own code held for too long", async (t) => {
  const line = (facts: object) => JSON.stringify({ level: 'warn', stallMs: 9000, ...facts });
  const long = { cause: 'code', cpuMs: LOOP_CPU_MS_MAX + 1 };
  t.ok(isLongStall(line(long)));
  t.notOk(isLongStall(line({ ...long, cpuMs: LOOP_CPU_MS_MAX })), 'within the limit');
  t.notOk(isLongStall(line({ cause: 'starved', cpuMs: 90 })), 'a busy machine');
  t.notOk(isLongStall('{"level":"info","msg":"the node is up"}'));
  t.notOk(isLongStall(line(long).slice(0, -5)), 'a line that broke off');
});
