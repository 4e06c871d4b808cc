/** Tries out containerd's default OCI runtime, for `skein doctor` and for labs. */

import { randomUUID } from 'node:crypto';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasCode, messageOf } from '../../../../../src/lib/errors.ts';
import { removeTree } from '../../../../../src/lib/linux/remove-tree.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { SANDBOX_IMAGE } from '../../../../../src/resources/core/pod/image-name.ts';
import { Hierarchies } from '../../cgroups/hierarchies.ts';
import { parentName } from '../../cgroups/tree.ts';
import { GroupWriter } from '../../cgroups/writer.ts';
import type { SandboxConfig } from '../../ports.ts';
import { ContainerdRuntime } from './containerd-runtime.ts';
import { call } from './cri.ts';
import { missingImageIn } from './images/configured-sandbox.ts';

/** A node ignores these containers, since they lack its own label. */
const LABEL = 'dev.skein.trial';
const labels = { [LABEL]: 'true' };
/** A trial that is older than this was left by a caller that was killed. */
const LIFETIME_SECONDS = 120;
const CLEANUP_DEADLINE_MS = 10_000;

/**
 * Starts a pod on the host's network, which needs no CNI plugin, runs a command in it, and removes
 * it. The sandbox image stays. Returns containerd's complaint, or undefined if the command ran.
 * Rejects if the trial fails for another reason than the start or the command.
 */
export async function tryPod(socketPath: string, signal: AbortSignal): Promise<string | undefined> {
  await using undo = new AsyncDisposableStack();
  const logRoot = await mkdtemp(join(tmpdir(), 'skein-trial-'));
  undo.defer(() => removeTree(logRoot));
  const runtime = new ContainerdRuntime({ socketPath, logRoot });
  undo.defer(() => runtime.cri.close());
  const removeLater = (id: string): string => {
    undo.defer(() => runtime.remove(id, AbortSignal.timeout(CLEANUP_DEADLINE_MS)));
    return id;
  };
  const image = SANDBOX_IMAGE;
  await runtime.ensureSandboxImage(image, signal);
  await removeEarlierTrials(runtime, signal);
  const { groupDriver } = await runtime.info(signal);
  const uid = randomUUID();
  // A sandbox has the lowest CPU weight. Without a cgroup around it, it starves on a busy machine.
  const group = [`skein-trial-${uid}`];
  const groups = new GroupWriter(
    { hierarchies: new Hierarchies(), log: silentLogger },
    groupDriver,
  );
  undo.defer(() => groups.remove(group).catch(() => {}));
  const sandbox: SandboxConfig = {
    pod: { namespace: 'skein', name: 'trial', uid },
    hostNetwork: true,
    hostIpc: false,
    pid: 'container',
    parentGroup: parentName(group, groupDriver),
  };
  try {
    const common = { attempt: 0, image, labels };
    const run = () => runtime.runSandbox({ ...sandbox, ...common }, signal);
    const sandboxId = removeLater(
      await run().catch(async (error: unknown) => {
        // From outside containerd's PID namespace, as in a lab, only this failure names the image.
        if (missingImageIn(messageOf(error)) === undefined) throw error;
        await runtime.ensureSandboxImage(image, signal);
        return run();
      }),
    );
    const command = ['/bin/sleep', String(LIFETIME_SECONDS)];
    const request = { ...common, sandboxId, sandbox, name: 'trial', command };
    const id = removeLater(await runtime.create(request, signal));
    await runtime.start(id, signal);
    // The port's `execSync` needs FIFOs in the shim's /run, which a lab is outside of.
    const { exitCode, stderr } = await call('running a command', signal, (options) =>
      runtime.cri.runtime.execSync({ containerId: id, cmd: ['/bin/sleep', '0'] }, options),
    );
    const output = Buffer.from(stderr).toString();
    return exitCode === 0 ? undefined : `a command exits with ${exitCode}: ${output.trim()}`;
  } catch (error) {
    if (!hasCode(error, 'runtime-failed')) throw error;
    return messageOf(error).trim();
  }
}

/** Unlike Docker, containerd removes no container by itself. */
async function removeEarlierTrials(runtime: ContainerdRuntime, signal: AbortSignal): Promise<void> {
  for (const { id, createdAtMs } of await runtime.list(`${LABEL}=true`, signal)) {
    if (Date.now() - createdAtMs > LIFETIME_SECONDS * 1000) await runtime.remove(id, signal);
  }
}
