/** The program behind a host's power switch. Arguments: lab, host, and `reboot` or `power-cut`. */

import { labKill } from './faults.ts';
import { labStart, labStop } from './host-commands.ts';

const [name = '', host = '', how] = process.argv.slice(2);
const isReboot = how === 'reboot';
// A node that does not stop in time is killed, as at a real shutdown.
if (isReboot) await labStop(name, host).catch(() => {});
await labKill({ name, host, wholeHost: true, isSynced: isReboot });
await labStart({ name, host });
