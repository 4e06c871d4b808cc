/** A process that writes numbered files, and reports each after its fsync. */

import { startProgram } from '../../../../src/lib/linux/program.ts';
import { until } from '../../../support/until.ts';
import { sh } from './rig.ts';

const SCRIPT = `cd "$0" || exit; n=1
while echo $n | dd of=$1$n conv=fsync status=none; do echo $n; n=$((n + 1)); done`;

export class Writer {
  acknowledged = 0;
  readonly #prefix: string;
  readonly #program: ReturnType<typeof startProgram>;

  constructor(directory: string, prefix = 'w') {
    this.#prefix = prefix;
    this.#program = startProgram('sh', ['-c', SCRIPT, directory, prefix], { ownGroup: true });
    this.#program.stderr.resume();
    this.#program.stdout.on('data', (lines: Buffer) => {
      this.acknowledged += lines.toString().split('\n').length - 1;
    });
  }

  /** Resolves when a write has failed, or after `stop`. */
  get ended(): Promise<unknown> {
    return this.#program.ended;
  }

  /** Resolves after twenty more acknowledgements. */
  async goesOn(): Promise<void> {
    const goal = this.acknowledged + 20;
    await until(() => this.acknowledged >= goal, 'writes', { deadlineMs: 60_000, pollMs: 20 });
  }

  async stop(): Promise<void> {
    this.#program.kill();
    await this.ended;
  }

  /** Those of the first `count` files that `directory` lacks. Default: all acknowledged ones. */
  async missingIn(directory: string, count = this.acknowledged): Promise<number[]> {
    const found = new Set(
      (await sh('cd "$1"; grep -H . $2*', directory, this.#prefix)).split('\n'),
    );
    const all = Array.from({ length: count }, (_, index) => index + 1);
    return all.filter((n) => !found.has(`${this.#prefix}${n}:${n}`));
  }
}
