/** The program that undoes a fault of a node. Its argument is the lease's directory. */

import { messageOf } from '../../../../lib/errors.ts';
import { loadAction, readOrder } from './actions.ts';
import { reviveDaemon } from './daemon.ts';

try {
  const { action, plan, bystander } = readOrder(process.argv[2] ?? '');
  await (await loadAction(action)).undo?.(plan);
  if (bystander) await reviveDaemon(bystander);
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exit(1);
}
