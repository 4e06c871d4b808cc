/** Only the decision is tested here. What it guards runs in guests: test/machine/server/node-chaos.ts. */

import t from 'tap';
import { type MachineFacts, whyNoWholeMachine } from '../../src/faults/whole-machine.ts';

const namespaces = { pid: 'pid:[4026531836]', user: 'user:[4026531837]', net: 'net:[4026531840]' };
const init = { name: 'systemd', net: namespaces.net };
const SERVER: MachineFacts = { namespaces, init, hasSystemd: true, markers: [] };

const DOUBTS: readonly (readonly [Partial<MachineFacts>, string])[] = [
  [{ markers: ['/.dockerenv'] }, 'it has /.dockerenv'],
  [{ namespaces: { ...namespaces, pid: 'pid:[4026532201]' } }, 'it is in a pid namespace'],
  [{ namespaces: { ...namespaces, pid: '' } }, 'it is in a pid namespace'],
  [{ namespaces: { ...namespaces, user: 'user:[4026532202]' } }, 'it is in a user namespace'],
  [{ namespaces: { ...namespaces, net: 'net:[4026532203]' } }, 'it is in a network namespace'],
  [
    { namespaces: { ...namespaces, net: '' }, init: { ...init, net: '' } },
    'it is in a network namespace',
  ],
  [{ init: { ...init, name: 'tini' } }, 'its init is not systemd'],
  [{ hasSystemd: false }, 'its init is not systemd'],
];

t.test(
  'whyNoWholeMachine: a container marker, a namespace or another init each refuses',
  async (t) => {
    t.equal(whyNoWholeMachine(SERVER), undefined);
    for (const [change, why] of DOUBTS) t.equal(whyNoWholeMachine({ ...SERVER, ...change }), why);
  },
);
