import t from 'tap';
import { formatReactions } from './reaction-table.ts';

t.test('site reactions: a reaction that is late or missing misses the goal', async (t) => {
  const row = (event: string, times: object) => ({
    event,
    culprit: 'node1',
    isHarmless: false,
    hadDatabase: false,
    times,
  });
  const rows = [
    {
      ...row('a:leader', { shop: 0, pods: 30_000, named: 4100, returned: 45_000 }),
      hadDatabase: true,
    },
    row('b:worker', { shop: 0, pods: 30_001, named: 1000, watches: 9000 }),
    row('c:worker', { shop: 0, pods: 1000 }),
  ];
  t.equal(
    formatReactions(rows),
    `| Fault    | Machine                  | Shop answers | New pods run | Named | Watches | Returned |
| -------- | ------------------------ | ------------ | ------------ | ----- | ------- | -------- |
| a:leader | node1, with the database | 0 s          | 30 s         | 5 s   | -       | 45 s     |
| b:worker | node1                    | 0 s          | 31 s         | 1 s   | 9 s     | -        |
| c:worker | node1                    | 0 s          | 1 s          | never | -       | -        |
The shop, the new pods and the name were there within 30 s of 1 of 3 faults. Missed: b:worker, c:worker.`,
  );
});
