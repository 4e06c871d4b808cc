/** Containers for the tests of hooks. */

import type {
  ContainerStreams,
  ExecSession,
} from '../../../../../src/contracts/container-streams.ts';

/** Adds each command to `commands`. The command `false` fails. While `isDown` holds, none starts. */
export function fakeExec(commands: string[], isDown = () => false): Pick<ContainerStreams, 'exec'> {
  async function* output(): ExecSession['output'] {
    yield { channel: 'stderr', data: Buffer.from('private words') };
  }
  return {
    async exec(_target, { command }) {
      if (isDown()) throw new Error('Docker is down');
      commands.push(command.join(' '));
      const exit = Promise.resolve({ kind: 'exited', code: command[0] === 'false' ? 1 : 0 });
      return { output: output(), exit } as ExecSession;
    },
  };
}
