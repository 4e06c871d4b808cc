/** Starts a session on containerd, and dies. Arguments: socket, FIFO directory, container, script. */

import { ContainerdRuntime } from '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';

const [socketPath = '', execRoot = '', id = '', script = ''] = process.argv.slice(2);
const runtime = new ContainerdRuntime({ socketPath, execRoot });
const streams = { stdin: true, stdout: true, stderr: true, tty: false };
await runtime.exec(id, { ...streams, command: ['sh', '-c', script] }, new AbortController().signal);
process.kill(process.pid, 'SIGKILL');
