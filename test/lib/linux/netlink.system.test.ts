/** The life of a netlink socket. */

import { readdirSync } from 'node:fs';
import t from 'tap';
import { NETLINK_NETFILTER, NetlinkSocket } from '../../../src/lib/linux/netlink.ts';
import { until } from '../../support/dockerd.ts';

const SOCKETS = 50;
const openFiles = () => readdirSync('/proc/self/fd').length;

t.test('netlink: closed sockets release their file descriptors', async (t) => {
  const sockets = Array.from({ length: SOCKETS }, () => new NetlinkSocket(NETLINK_NETFILTER));
  const whileOpen = openFiles();
  for (const socket of sockets) socket.close();
  await t.resolves(until('all are closed', 30_000, async () => openFiles() <= whileOpen - SOCKETS));
});
