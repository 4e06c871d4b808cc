/** Makes sure, before a node starts any pod, that no other runtime has containers of the node. */

import { realpath } from 'node:fs/promises';
import { withRecordedSettings } from '../../host/host-changes.ts';
import { emptyAbandoned } from '../../host/leave-runtime.ts';
import { recordRuntime, usedRuntime } from '../../host/runtime-choice.ts';
import { SkeinError } from '../../lib/errors.ts';
import { runtimeOf } from '../../settings/runtime-settings.ts';
import type { Starting } from '../context.ts';
import type { ChangeContext } from './change-runtime.ts';

/**
 * Records the runtime of `config`, after changing to it if the node has used another. Rejects with
 * the remedy if that change is not possible, and with role-changed after a change: the process has
 * loaded the former runtime's code, and only a new one is rid of it.
 */
export async function settleRuntime(
  context: ChangeContext & Pick<Starting, 'given' | 'begin'>,
): Promise<void> {
  const { config, given, begin, shared } = context;
  const { dataDir, containerRuntimeEndpoint: wanted } = config;
  const used = await usedRuntime(dataDir);
  if (used?.abandoned) {
    await emptyAbandoned(config, used.abandoned, shared.log);
    await recordRuntime(dataDir, used.endpoint);
    throw startAgain();
  }
  if (used === undefined || (await isSameEndpoint(used.endpoint, wanted))) {
    return recordRuntime(dataDir, wanted);
  }
  // The remedy for a runtime that is gone for good is to edit the record, so there must be one.
  await recordRuntime(dataDir, used.endpoint);
  await begin('runtime');
  const { dockerSocket } = await withRecordedSettings(config, given);
  const former = runtimeOf({ dockerSocket, containerRuntimeEndpoint: used.endpoint });
  const { changeRuntime } = await import('./change-runtime.ts');
  await changeRuntime(context, former);
  await recordRuntime(dataDir, wanted);
  throw startAgain();
}

const startAgain = (): SkeinError =>
  new SkeinError('role-changed', 'the container runtime has changed');

/** /var/run is a link to /run, so one socket may have two paths. */
async function isSameEndpoint(one: string, other: string): Promise<boolean> {
  const resolve = async (endpoint: string) =>
    endpoint.startsWith('/') ? realpath(endpoint).catch(() => endpoint) : endpoint;
  return (await resolve(one)) === (await resolve(other));
}
