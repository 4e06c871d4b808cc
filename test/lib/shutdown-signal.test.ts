import t from 'tap';
import { ShutdownSignal } from '../../src/lib/shutdown-signal.ts';

t.test(
  'shutdown: a listener is called once, a deleted one never, a late one at once',
  async (t) => {
    const shutdown = new ShutdownSignal();
    const heard: string[] = [];
    const gone = shutdown.add(() => heard.push('gone'));
    shutdown.add(() => heard.push('waiting'));
    shutdown.delete(gone);
    shutdown.end();
    shutdown.end();
    t.strictSame(heard, ['waiting']);
    shutdown.add(() => heard.push('late'));
    t.strictSame(heard, ['waiting', 'late']);
  },
);

t.test(
  'shutdown: adding and removing a listener costs the same however many there are',
  async (t) => {
    const timeOf = (waiting: number): number => {
      const shutdown = new ShutdownSignal();
      for (let count = 0; count < waiting; count++) shutdown.add(() => count);
      const before = process.cpuUsage();
      for (let count = 0; count < 20_000; count++) {
        shutdown.delete(shutdown.add(() => {}));
      }
      return process.cpuUsage(before).user / 1000;
    };
    timeOf(10);
    t.ok(
      timeOf(50_000) < 20 * timeOf(10) + 20,
      'twenty thousand requests beside fifty thousand watches',
    );
  },
);
