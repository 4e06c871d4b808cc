/** Asks the nodes of the policies whether they need a reboot, and remembers their answers. */

import { inBatches } from '../../../../../agents/cluster/common/batches.ts';
import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { isNodeReady } from '../../../../../agents/common/host-state.ts';
import type { Node } from '../../../../../agents/common/kinds.ts';
import { rebootNoteOf } from '../../../../../agents/common/node-maintenance.ts';
import { messageOf } from '../../../../lib/errors.ts';
import type { RebootOrder, RebootReport } from '../../protocol/reboots.ts';
import type { RebootPorts } from './facts.ts';
import { policyOf, readPolicies } from './observe.ts';

/** `askedMs` is monotonic. */
type Answer = { readonly report: RebootReport | undefined; readonly askedMs: number };

/** The delay before a node that did not answer is asked again. */
const RETRY_MS = 10_000;

export class Reports {
  readonly #context: ControllerContext;
  readonly #ports: RebootPorts;
  readonly #answers = new Map<string, Answer>();

  constructor(context: ControllerContext, ports: RebootPorts) {
    this.#context = context;
    this.#ports = ports;
  }

  /** The node's latest report. Undefined if it did not answer the last request. */
  of(name: string): RebootReport | undefined {
    return this.#answers.get(name)?.report;
  }

  /**
   * Asks each node whose report is due. A node that is draining or rebooting is always due. Returns
   * the time until the next call.
   */
  async refresh(): Promise<number> {
    const { client, clock } = this.#context;
    const policies = readPolicies(client);
    const nodes = client
      .informer('Node')
      .list()
      .filter((node) => isNodeReady(node) && policyOf(node, policies));
    const names = new Set(nodes.map(({ metadata }) => metadata.name));
    for (const name of this.#answers.keys()) if (!names.has(name)) this.#answers.delete(name);
    const dueInMs = (node: Node): number => {
      const answer = this.#answers.get(node.metadata.name);
      if (answer === undefined || rebootNoteOf(node)) return 0;
      const periodMs = (policyOf(node, policies)?.spec.periodSeconds ?? 0) * 1000;
      return answer.askedMs + (answer.report ? periodMs : RETRY_MS) - clock.monotonicMs();
    };
    const due = nodes.filter((node) => dueInMs(node) <= 0);
    // Use one timestamp for all these nodes, so that they become due together again.
    const askedMs = clock.monotonicMs();
    await inBatches(due, ({ metadata }) => this.order(metadata.name, {}, askedMs));
    const periodsMs = policies.map(({ spec }) => spec.periodSeconds * 1000);
    return Math.max(0, Math.min(...periodsMs, ...nodes.map(dueInMs)));
  }

  /** Sends an order, and remembers the answer or its absence. */
  async order(
    name: string,
    order: RebootOrder,
    askedMs = this.#context.clock.monotonicMs(),
  ): Promise<void> {
    const { logger, signal } = this.#context;
    const report = await this.#ports.send(name, order, signal).catch((error: unknown) => {
      logger.debug(
        { nodeName: name, error: messageOf(error) },
        'a node gave no report about its reboot',
      );
      return undefined;
    });
    this.#answers.set(name, { report, askedMs });
  }
}
