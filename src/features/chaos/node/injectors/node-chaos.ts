/**
 * Injects NodeChaos. It translates the spec into a fault of ../../faults/node, which a helper
 * process, the stand-in, carries out.
 */

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { leaseOf } from '../../../../faults/lease.ts';
import { CONTROL_BLOCK_VARIABLE } from '../../../../faults/shim-control.ts';
import { messageOf, SkeinError } from '../../../../lib/errors.ts';
import { invariant, unreachable } from '../../../../lib/invariant.ts';
import type { NodeFault } from '../../faults/node/actions.ts';
import { bootedAtMs } from '../../faults/node/clock.ts';
import { standInFailure, startNodeFault } from '../../faults/node/start.ts';
import { savedCounters } from '../../faults/saved-counters.ts';
import { chaosDurationMs } from '../../kinds/duration.ts';
import type { Counters, NodeOrder } from '../../kinds/injection.ts';
import { drainNoteOf } from '../../kinds/node-chaos.ts';
import type { NodeChaosSpec } from '../../kinds/schemas/node-chaos.ts';
import type { Injector, InjectorContext } from '../injector.ts';
import { cutOf, measurePartition } from './node-partition.ts';

export const nodeChaos: Injector = {
  async inject(context) {
    const { lease, targets } = context;
    // An earlier call has failed and reported that. End the fault instead of retrying, because the
    // leader's safety checks were valid only for the moment of the first attempt.
    if (existsSync(failureFile(context))) {
      leaseOf(lease.directory).requestEnd('Requested');
      return [];
    }
    try {
      if (specOf(context).action !== 'drain') await start(context);
    } catch (error) {
      if (lease.remainingMs() > 0) writeFileSync(failureFile(context), messageOf(error));
      throw error;
    }
    return targets.map(({ id, selectorKey }) => ({ id, selectorKey, phase: 'Injected' }));
  },
  async measure(context) {
    const { action } = specOf(context);
    if (action === 'drain') return { counters: drainCounters(context) };
    if (existsSync(failureFile(context))) return { counters: {} };
    requireStandIn(context);
    if (action === 'partition') return { counters: await measurePartition(context) };
    if (action !== 'clock-shift') return { counters: savedCounters(context.lease) };
    const shiftMs = bootedAtMs() - Number(readFileSync(clockFile(context), 'utf8'));
    return { counters: { clockShiftSeconds: Math.round(Math.abs(shiftMs) / 1000) } };
  },
  afterReboot({ fault }) {
    const { action } = fault as NodeChaosSpec;
    return action === 'reboot' || action === 'power-cut' ? { reboots: 1 } : undefined;
  },
};

const specOf = ({ spec }: InjectorContext) => spec.fault as NodeChaosSpec;
const failureFile = ({ lease }: InjectorContext) => `${lease.directory}/failure`;
/**
 * This file holds the value of `bootedAtMs()` before the fault, to measure a clock shift against.
 */
const clockFile = ({ lease }: InjectorContext) => `${lease.directory}/booted-at`;

async function start(context: InjectorContext): Promise<void> {
  const { spec, lease, injection, dataDirectory, runtime } = context;
  invariant(spec.nodeOrder !== undefined, 'the Injection of a NodeChaos has its order', injection);
  const { peers: _peers, outlastsSilence, ...access } = spec.nodeOrder;
  const { action, duration } = specOf(context);
  if (!existsSync(clockFile(context))) writeFileSync(clockFile(context), String(bootedAtMs()));
  const isMomentary = action === 'restart' || (action === 'kill' && duration === undefined);
  const words = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  await startNodeFault(
    faultOf(context, spec.nodeOrder, process.env[CONTROL_BLOCK_VARIABLE]),
    { inquiry: { ...access, ...injection }, outlastsSilence, isMomentary },
    { lease, node: { pid: process.pid, words, dataDirectory, runtime } },
  );
  requireStandIn(context);
}

function requireStandIn({ lease }: InjectorContext): void {
  const failure = standInFailure(lease);
  if (failure !== undefined) throw new SkeinError('command-failed', failure);
}

/**
 * `controlBlock` is set on a lab host, which shares its disk and clock with other hosts. Disk and
 * clock faults are then simulated through the lab's shim.
 */
function faultOf(
  context: InjectorContext,
  order: NodeOrder,
  controlBlock: string | undefined,
): NodeFault {
  const spec = specOf(context);
  const { action, process = 'skein', direction = 'both', iops = 0, percent = 100 } = spec;
  switch (action) {
    case 'kill':
    case 'pause':
    case 'restart':
      return { action, process };
    case 'partition': {
      const apiPorts = order.servers.map((server) => Number(server.split(':').at(-1)));
      return { action, direction, ...cutOf(context), apiPorts: [...new Set(apiPorts)] };
    }
    case 'slow-disk': {
      if (controlBlock === undefined) return { action: 'throttle', iops };
      const disk = { sync: { kind: 'delay', delayMs: Math.round(1000 / iops) } } as const;
      return { action: 'shim', controlBlock, faults: { disk }, counter: 'diskWritesSlowed' };
    }
    case 'fill-disk': {
      if (controlBlock === undefined) return { action: 'fill', percent };
      if (percent < 100) {
        const text = 'the disk of a lab host is full or not: leave out spec.percent';
        throw new SkeinError('config-invalid', text);
      }
      const disk = { write: { kind: 'grow', error: 'ENOSPC' } } as const;
      return { action: 'shim', controlBlock, faults: { disk }, counter: 'diskWritesRefused' };
    }
    case 'clock-shift': {
      const offsetMs = chaosDurationMs(spec.timeOffset ?? '') ?? 0;
      if (controlBlock === undefined) return { action: 'clock', offsetMs };
      return { action: 'shim', controlBlock, faults: { clockOffsetMs: offsetMs } };
    }
    case 'reboot':
    case 'power-cut':
      return { action: 'power', how: action };
    case 'drain':
      throw new SkeinError('config-invalid', 'the leader drains a node');
    default:
      return unreachable(action);
  }
}

/** The leader carries out a drain, and records its progress in an annotation on the Node. */
function drainCounters({ client, nodeName, spec }: InjectorContext): Counters {
  const node = client.informer('Node').get({ name: nodeName });
  const note = node && drainNoteOf(node);
  if (note?.experiment !== spec.experiment.uid) return {};
  return { nodesCordoned: Number(!note.wasCordoned), podsEvicted: note.podsEvicted };
}
