/** The OCI process of a command on containerd. */

import t from 'tap';
import {
  commandSpec,
  processSpecIn,
} from '../../../../../agents/node/pods/runtime/containerd/streams/process-spec.ts';

const RLIMITS = '"rlimits":[{"type":"RLIMIT_CORE","hard":18446744073709551615,"soft":0}]';
const LABELS = { apparmorProfile: 'strict', selinuxLabel: 'u:r:container_t:s0:c1,c2' };
const REST = JSON.stringify({ ...LABELS, terminal: true, args: ['main'], env: ['TERM=a', 'B=b'] });
const container = processSpecIn(`{"runtimeSpec":{"process":{${RLIMITS},${REST.slice(1)}}}`) ?? {};

t.test('process spec: an unlimited rlimit keeps all of its digits', async (t) => {
  t.match(commandSpec(container, { command: ['ls'], tty: false }), RLIMITS);
});

t.test('process spec: only the arguments, the terminal and its TERM change', async (t) => {
  const specOf = (tty: boolean) => {
    const { rlimits: _, ...rest } = JSON.parse(commandSpec(container, { command: ['ls'], tty }));
    return rest;
  };
  t.strictSame(specOf(true), {
    ...LABELS,
    terminal: true,
    args: ['ls'],
    env: ['B=b', 'TERM=xterm'],
  });
  t.strictSame(specOf(false), { ...LABELS, terminal: false, args: ['ls'], env: ['TERM=a', 'B=b'] });
});
