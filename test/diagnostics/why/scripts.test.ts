/** Scripts that do not run, by the words of runc 1.1, crun 1.8 and 1.27, busybox, dash and bash. */

import t from 'tap';
import type { Container } from '../../../src/resources/generated/kinds.ts';
import { inDefault, Scene } from './situations/harness.ts';
import { create, patch } from './situations/steps.ts';

const RUNC =
  'failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process';
const CRUN = 'failed to create shim task: OCI runtime create failed';
const ofCrun = (msg: string) => `${JSON.stringify({ msg, level: 'error', time: '2027-01-04' })}\n`;
const SCRIPTS = {
  'ok.sh': '#!/bin/sh\nsleep 1000\n',
  'crlf.sh': '#!/bin/sh\r\nset -e\r\nsleep 1000\r\n',
  'bash.sh': '#!/bin/bash\nsleep 1000\n',
  'bare.sh': 'sleep 1000\n',
};
const MOUNTS = [
  { name: 'plain', mountPath: '/plain' },
  { name: 'plain', mountPath: '/start.sh', subPath: 'ok.sh' },
  { name: 'bin', mountPath: '/s' },
];

/** The command, the exit code, the output or the runtime's refusal, the cause, the first remedy. */
const CASES: readonly (readonly [string, number, string, RegExp, RegExp?])[] = [
  [
    '/plain/ok.sh',
    126,
    `${RUNC}: exec: "/plain/ok.sh": permission denied: unknown`,
    /cannot run \/plain\/ok.sh: volume plain gives it the mode 0644/,
    /"name":"plain","configMap":\{"defaultMode":493\}/,
  ],
  ['sh -c /start.sh', 126, 'sh: /start.sh: Permission denied\n', /volume plain gives it the mode/],
  [
    '/app/run',
    126,
    `${RUNC}: exec: "/app/run": permission denied: unknown`,
    /lacks the execute permission/,
    /chmod \+x/,
  ],
  [
    '/s/crlf.sh',
    1,
    'exec /s/crlf.sh: no such file or directory\n',
    /cannot run \/s\/crlf.sh: it has Windows line ends/,
    /ConfigMap default\/scripts/,
  ],
  ['sh -c /s/crlf.sh', 127, 'sh: /s/crlf.sh: not found\n', /Windows line ends/],
  [
    'sh /s/crlf.sh',
    2,
    '/s/crlf.sh: set: line 2: illegal option -\r\n',
    /cannot run \/s\/crlf.sh: it has Windows/,
  ],
  [
    'bash /app/run',
    127,
    "/app/run: line 2: $'\\r': command not found\n",
    /a script: it has Windows/,
    /build the image/,
  ],
  [
    '/s/bash.sh',
    1,
    'exec /s/bash.sh: no such file or directory\n',
    /its interpreter \/bin\/bash does not exist/,
  ],
  [
    '/app/run',
    1,
    'exec /app/run: no such file or directory\n',
    /which exists, but its interpreter does not/,
  ],
  [
    '/s/bare.sh',
    1,
    'exec /s/bare.sh: exec format error\n',
    /does not begin with a line such as #!/,
  ],
  ['/app/run', 1, 'exec /app/run: exec format error\n', /built for another processor/],
  ['/plain/ok.sh', 126, `${CRUN}: open executable: Permission denied: unknown`, /the mode 0644/],
  [
    '/plain/ok.sh',
    128,
    `${CRUN}: the path \`/plain/ok.sh\` exists but it is not executable: Operation not permitted`,
    /the mode 0644/,
  ],
  ['/app', 128, `${CRUN}: the path \`/app\` is not a regular file: unknown`, /or is a directory/],
  [
    '/s/crlf.sh',
    1,
    ofCrun('exec container process (missing dynamic library?) `/s/crlf.sh`: No such file'),
    /cannot run \/s\/crlf.sh: it has Windows line ends/,
  ],
  [
    '/app/run',
    1,
    ofCrun('exec container process (missing dynamic library?) `/app/run`: No such file'),
    /which exists, but its interpreter does not/,
  ],
  [
    '/s/bare.sh',
    1,
    ofCrun('exec container process `/s/bare.sh`: Exec format error'),
    /does not begin with a line such as #!/,
  ],
  [
    '/s/none.sh',
    127,
    `${CRUN}: executable file \`/s/none.sh\` not found: No such file or directory: unknown`,
    /has the command "\/s\/none.sh", which does not exist in image/,
  ],
  // Faults of other kinds, in the same words.
  [
    '/app/run',
    1,
    'open /data/db: permission denied\n',
    /exits with code 1: open \/data\/db: permission denied$/,
  ],
  ['sh -c curl', 127, 'sh: curl: not found\n', /exits with code 127 .*: sh: curl: not found$/],
  [
    '/s/none.sh',
    127,
    `${RUNC}: exec: "/s/none.sh": stat /s/none.sh: no such file or directory: unknown`,
    /does not exist in image/,
  ],
  ['/app/run', 1, 'starting\r\nbad config\r\n', /exits with code 1: bad config$/],
  [
    '/app/run',
    1,
    '\u001b[31mError: no database\u001b[0m\n    at fail (a.js:1)\n\nNode.js v22\n',
    /code 1: Error: no database$/,
  ],
];

t.test('why: a script that does not run is blamed for its own fault', async (t) => {
  const scene = await Scene.start(t);
  scene.nodes.stop();
  await create(scene, 'ConfigMap', 'scripts', { data: SCRIPTS });
  const volumes = [
    { name: 'plain', configMap: { name: 'scripts' } },
    { name: 'bin', configMap: { name: 'scripts', defaultMode: 0o755 } },
  ];
  for (const [index, [line, exitCode, output, cause, remedy]] of CASES.entries()) {
    const name = `pod-${index}`;
    const main = { name: 'main', image: 'busybox' };
    const container: Container = { ...main, command: line.split(' '), volumeMounts: MOUNTS };
    await create(scene, 'Pod', name, { spec: { nodeName: 'a', containers: [container], volumes } });
    const end = output.startsWith(CRUN) ? { reason: 'ContainerCannotRun', message: output } : {};
    const state = { terminated: { exitCode, containerID: 'docker://1', ...end } };
    const containerStatuses = [{ ...main, imageID: '', ready: false, restartCount: 3, state }];
    await patch(scene, 'Pod', name, { status: { containerStatuses } });
    await scene.cluster.pass(10);
    scene.output = output;
    const answer = scene.explain(inDefault('Pod', name));
    t.match(answer?.cause, cause, line);
    if (remedy) t.match(Object.values(answer?.remedies[0] ?? {}).join(' '), remedy);
  }
});
