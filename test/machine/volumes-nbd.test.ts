/**
 * Runs `volume-nbd/in-guest.ts` in a guest, whose kernel has the NBD client. An argument is a
 * regular expression that selects tests.
 */

import t from 'tap';
import { NODE, shareCheckout } from './support/checkout.ts';
import { startLoneGuest } from './support/lone-guest.ts';

const [pattern = '.'] = process.argv.slice(2);
const guest = await startLoneGuest(t, 't-vol-nbd');
await shareCheckout(guest, []);
const command = [
  'modprobe -a fuse loop xfs',
  // The disks of the nodes are files in /tmp, which is a tmpfs on Debian 13.
  'mount --bind /var/tmp /tmp',
  `export TAP_GREP='/${pattern}/'`,
  `${NODE} test/machine/volume-nbd/in-guest.ts`,
].join('; ');
await t.spawn('ssh', [...guest.sshArguments, command], { timeout: 0 }, 'in the guest');
