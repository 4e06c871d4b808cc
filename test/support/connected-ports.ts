/** Both ends of a connection between threads, in one thread. */

import { MessageChannel } from 'node:worker_threads';
import { type ThreadPort, threadPort } from '../../src/lib/event-loop/thread-port.ts';

export function connectedPorts(): readonly [ThreadPort, ThreadPort] {
  const { port1, port2 } = new MessageChannel();
  return [threadPort(port1), threadPort(port2)];
}
