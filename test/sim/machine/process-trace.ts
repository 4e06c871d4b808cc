/** The lines that a process writes to the trace. */

import type { Message, NodeId } from '../../../raft/types.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { World } from '../world/world.ts';

/** Returns the function that writes the core's events to the trace. */
export function traceOf(world: World, id: NodeId) {
  return (event: string, facts: Readonly<Record<string, unknown>>) => {
    world.trace(id, event, describeFacts(facts));
  };
}

/** Returns a logger that writes to the trace. */
export function traceLogger(world: World, id: NodeId): Logger {
  const say = (facts: object, message: string) => {
    world.trace(id, 'log', `${message} ${describeFacts(facts)}`);
  };
  const logger: Logger = { debug: say, info: say, warn: say, error: say, child: () => logger };
  return logger;
}

function describeFacts(facts: object): string {
  return Object.entries(facts)
    .map(([key, value]) => `${key}=${show(value)}`)
    .join(' ');
}

function show(value: unknown): string {
  if (value instanceof Error) return value.message;
  return typeof value === 'string' ? value : (JSON.stringify(value) ?? 'none');
}

/** Formats a message as `type from->to term=..` and the relevant fields. */
export function describeMessage(message: Message): string {
  const { type, from, to, term, ...rest } = message;
  const fields = Object.entries(rest).map(([name, value]) => {
    if (name === 'entries') return `entries=${(value as readonly unknown[]).length}`;
    return `${name}=${typeof value === 'object' ? JSON.stringify(value) : String(value)}`;
  });
  return `${type} ${from}->${to} term=${term} ${fields.join(' ')}`;
}
