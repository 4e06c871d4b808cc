/**
 * The NodeChaos actions, and the order file in which Skein describes a fault to the stand-in
 * (stand-in.ts) and to the undo program (undo.ts).
 */

import { readFileSync } from 'node:fs';
import type { Action } from './action.ts';
import type { Inquiry } from './confirm.ts';
import type { Daemon } from './daemon.ts';

/**
 * Each action is imported on its own, because the time that the stand-in needs to load its code
 * delays the fault.
 */
const ACTIONS = {
  kill: async () => (await import('./process-actions.ts')).kill,
  pause: async () => (await import('./process-actions.ts')).pause,
  restart: async () => (await import('./process-actions.ts')).restart,
  partition: async () => (await import('./partition.ts')).partition,
  throttle: async () => (await import('./disk.ts')).throttle,
  fill: async () => (await import('./disk.ts')).fill,
  clock: async () => (await import('./clock.ts')).clock,
  shim: async () => (await import('./shim.ts')).shim,
  power: async () => (await import('./power.ts')).power,
} as const;

type ActionName = keyof typeof ACTIONS;
type RequestOf<Name extends ActionName> = Parameters<
  Awaited<ReturnType<(typeof ACTIONS)[Name]>>['prepare']
>[0];

/** An action with its parameters. */
export type NodeFault = {
  [Name in ActionName]: { readonly action: Name } & RequestOf<Name>;
}[ActionName];

/** How the stand-in decides to renew or end the lease. */
export type Watch = {
  readonly inquiry: Inquiry;
  /**
   * If true, the lease is renewed even when no API answers. For faults that may cost the quorum.
   */
  readonly outlastsSilence: boolean;
  /** If true, the lease ends as soon as the fault has been injected. */
  readonly isMomentary: boolean;
};

export type Order = Watch & {
  readonly action: ActionName;
  readonly plan: unknown;
  /**
   * Skein's process, if the fault may end it as a side effect. The undo program then restarts it.
   */
  readonly bystander?: Daemon;
};

export const loadAction = (name: ActionName): Promise<Action<unknown, unknown>> => ACTIONS[name]();

/** `directory` is a lease's. */
export const orderFile = (directory: string): string => `${directory}/order.json`;

export const readOrder = (directory: string): Order =>
  JSON.parse(readFileSync(orderFile(directory), 'utf8'));
