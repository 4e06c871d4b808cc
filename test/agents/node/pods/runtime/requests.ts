/** Sandboxes and containers for the tests of any runtime. */

import type {
  ContainerRequest,
  ContainerRuntime,
  SandboxRequest,
} from '../../../../../agents/node/pods/ports.ts';
import { SANDBOX_IMAGE } from '../../../../../src/resources/core/pod/image-name.ts';

export type TestSandbox = Pick<ContainerRequest, 'sandbox' | 'sandboxId'>;

const signal = new AbortController().signal;
let made = 0;

/** The sandbox of a new pod. */
export function sandboxOf(more: Partial<SandboxRequest> = {}): SandboxRequest {
  const name = `pod-${made++}`;
  return {
    pod: { namespace: 'default', name, uid: `uid-of-${name}` },
    attempt: 0,
    image: SANDBOX_IMAGE,
    labels: { suite: 'sandboxes' },
    hostname: name,
    hostNetwork: false,
    hostIpc: false,
    pid: 'container',
    ...more,
  };
}

/** Runs the sandbox of a new pod. The runtime must have the sandbox image. */
export async function runSandbox(
  runtime: ContainerRuntime,
  more: Partial<SandboxRequest> = {},
): Promise<TestSandbox> {
  const sandbox = sandboxOf(more);
  return { sandbox, sandboxId: await runtime.runSandbox(sandbox, signal) };
}

/** A container of the image busybox:1 that runs a script. */
export function scriptIn(
  sandbox: TestSandbox,
  script: string,
  more: Partial<ContainerRequest> = {},
): ContainerRequest {
  return {
    ...sandbox,
    name: `container-${made++}`,
    attempt: 0,
    image: 'busybox:1',
    labels: { suite: 'conformance' },
    command: ['sh', '-c', script],
    ...more,
  };
}
