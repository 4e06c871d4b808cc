/** Checks one peer, given as JSON, from a host's namespace. The peer is of a release that cannot be asked. */

import { checkPeer, hostNetwork } from '../../../../../agents/node/network/probes/checks.ts';
import { systemClock as clock } from '../../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';

const ask = () => Promise.reject(new SkeinError('remote-failed', 'not served'));
const deps = { network: hostNetwork, clock, apiPortOf: () => 6443, ask };
// The sockets of probes do not keep a process alive.
const alive = setInterval(() => {}, 1000);
const result = await checkPeer(
  deps,
  JSON.parse(process.argv[2] ?? ''),
  new AbortController().signal,
);
process.stdout.write(JSON.stringify(result));
clearInterval(alive);
