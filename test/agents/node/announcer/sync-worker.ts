/**
 * One short life of a node's process, in a host's network namespace: applies each list of
 * announcements from standard input in turn, and prints the problems and the logged warnings.
 */

import { json } from 'node:stream/consumers';
import type { Announcement } from '../../../../agents/node/announcer/plan.ts';
import { VirtualRouters } from '../../../../agents/node/announcer/virtual-routers.ts';
import { Daemon } from '../../../../agents/node/common/daemon.ts';
import { openNftables } from '../../../../agents/node/common/nftables/libnftables.ts';
import { systemClock as clock } from '../../../../src/lib/clock.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';

const [host = '', runDirectory, ...nodeAddresses] = process.argv.slice(2);
const log = { ...silentLogger, warn: console.log, error: console.log };
const daemon = new Daemon(host, runDirectory);
const routers = new VirtualRouters({ daemon, nftables: openNftables(), clock, log }, nodeAddresses);
// The clock's timers do not keep a process alive.
const alive = setInterval(() => {}, 1000);
for (const announcements of (await json(process.stdin)) as Announcement[][]) {
  for (const problem of await routers.sync(announcements)) console.log(problem);
  // A foreign transaction has the next sync verify the tables.
  await runCommand('nft', ['add table ip other; delete table ip other']);
}
clearInterval(alive);
