/** From containerd's status of a sandbox to the SELinux labels of its containers and their files. */

import t from 'tap';
import {
  seLinuxLabelsOf,
  verboseInfoOf,
} from '../../../../../agents/node/pods/runtime/containerd/cri-status.ts';
import { containerSeLinux, fileLabels } from '../../../../../agents/node/pods/security/selinux.ts';
import { pod } from '../support/records.ts';

const LEVEL = 's0:c12,c34';
const FILES = `system_u:object_r:container_file_t:${LEVEL}`;
const PROCESS = `system_u:system_r:container_t:${LEVEL}`;
const plain = { name: 'plain', image: 'app:1' };
const typed = { ...plain, name: 'typed', securityContext: { seLinuxOptions: { type: 'log_t' } } };
const privileged = { ...plain, name: 'privileged', securityContext: { privileged: true } };
const mixed = pod({ containers: [plain, typed, privileged] });

const labelsOf = (runtimeSpec: object) =>
  seLinuxLabelsOf(verboseInfoOf({ info: JSON.stringify({ runtimeSpec }) }));

t.test("selinux: beside a privileged container, others get the sandbox files' level", async (t) => {
  // containerd gives no label to the process of a privileged sandbox.
  const sandbox = labelsOf({ process: {}, linux: { mountLabel: FILES } });
  t.same(containerSeLinux(mixed, plain, sandbox), [`level:${LEVEL}`]);
  t.same(containerSeLinux(mixed, typed, sandbox), ['type:log_t', `level:${LEVEL}`]);
  t.same(containerSeLinux(mixed, privileged, sandbox), []);
  t.equal(fileLabels(mixed, plain, sandbox).own, FILES);
});

t.test('selinux: any other sandbox has the labels that containerd reports', async (t) => {
  const labelled = { process: { selinuxLabel: PROCESS }, linux: { mountLabel: FILES } };
  t.same(labelsOf(labelled), { process: PROCESS, mount: FILES });
  t.same(labelsOf({ process: {}, linux: {} }), { process: '', mount: '' }, 'enable_selinux is off');
});
