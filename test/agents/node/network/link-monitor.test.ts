/** Which lines of `ip monitor` make a node read and repair its network. */

import t from 'tap';
import { lossDetector } from '../../../../agents/node/network/link-monitor.ts';

const lineOf = (link: string, flags: string, qdisc: string, state: string) =>
  `47: ${link}@if2: <${flags}> mtu 1450 qdisc ${qdisc} state ${state} group default `;
const linesOf = (link: string) => ({
  created: lineOf(link, 'BROADCAST,MULTICAST', 'noop', 'DOWN'),
  noCarrier: lineOf(link, 'NO-CARRIER,BROADCAST,MULTICAST,UP', 'noqueue', 'DOWN'),
  up: lineOf(link, 'BROADCAST,MULTICAST,UP,LOWER_UP', 'noqueue', 'UP'),
  down: lineOf(link, 'BROADCAST,MULTICAST', 'noqueue', 'DOWN'),
});

t.test("link-monitor: a pod's new link is no loss, but its going down is", async (t) => {
  const { created, noCarrier, up, down } = linesOf('vethe83af50a');
  const losses = (...lines: string[]) => lines.map(lossDetector());
  t.strictSame(losses(created, noCarrier, up), [false, false, false]);
  t.strictSame(losses(created, noCarrier, up, noCarrier), [false, false, false, true]);
  t.strictSame(losses(created, noCarrier, down), [false, false, true]);
  t.strictSame(losses(created, `Deleted ${created}`, noCarrier), [false, true, true]);
  const other = linesOf('eth0.7');
  t.strictSame(losses(other.created, other.noCarrier), [true, true], 'an uplink may be back');
});
