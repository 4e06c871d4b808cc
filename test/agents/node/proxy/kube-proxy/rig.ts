/**
 * One dual-stack node with Skein's proxy or kube-proxy, and three namespaces around it: a pod, the
 * backends, and a machine outside the cluster.
 */

import { createInterface } from 'node:readline';
import { TestNamespaces } from '../../../../support/netns.ts';
import { NETWORKS } from './objects.ts';
import type { Action } from './worker.ts';

export type Location = 'node' | keyof typeof NETWORKS;

const WORKER = new URL('./worker.ts', import.meta.url).pathname;
/** No wait for duplicate address detection, no limit on refusals by ICMP. */
const SYSCTLS = [
  'net.ipv6.conf.default.accept_dad=0',
  'net.ipv4.icmp_ratemask=0',
  'net.ipv6.icmp.ratelimit=0',
];

export class ProxyRig {
  readonly #name: string;
  readonly #namespaces = new TestNamespaces();
  readonly #workers = new Map<Location, (action: Action) => Promise<string | undefined>>();

  /** @param name tells the rigs of one process apart. */
  constructor(name: string) {
    this.#name = name;
  }

  /** In each network the node has the address 1; the backends have 2 to 5, the others 2. */
  async connect(): Promise<void> {
    await this.#add('node');
    await this.run('node', [
      'sysctl',
      '-qw',
      'net.ipv4.ip_forward=1',
      'net.ipv6.conf.all.forwarding=1',
    ]);
    for (const place of ['pod', 'backends', 'outside'] as const) {
      const node = [
        `link add ${place} up type veth peer name eth0 netns ${await this.#add(place)}`,
      ];
      const peer = ['link set eth0 up'];
      for (const prefix of NETWORKS[place]) {
        const bits = prefix.includes(':') ? 64 : 24;
        node.push(`addr add ${prefix}1/${bits} dev ${place}`);
        if (place === 'outside') node.push(`route add default via ${prefix}2`);
        for (const n of place === 'backends' ? [2, 3, 4, 5] : [2])
          peer.push(`addr add ${prefix}${n}/${bits} dev eth0`);
        peer.push(`route add default via ${prefix}1`);
      }
      await this.run('node', ['ip', '-batch', '-'], node.join('\n'));
      await this.run(place, ['ip', '-batch', '-'], peer.join('\n'));
    }
  }

  /** Runs a program and resolves with its output. */
  run(place: Location, command: readonly string[], input?: string): Promise<string> {
    return this.#namespaces.run(`${this.#name}-${place}`, command, input);
  }

  /** Starts a program that ends with the rig. */
  start(place: Location, command: readonly string[]) {
    return this.#namespaces.start(`${this.#name}-${place}`, command);
  }

  /** Performs an action in the worker of a place. */
  async act<T>(place: Location, action: Action): Promise<T> {
    const ask = this.#workers.get(place) ?? this.#startWorker(place);
    this.#workers.set(place, ask);
    const answer = await ask(action);
    if (answer === undefined) throw new Error(`the worker of ${place} ended`);
    return JSON.parse(answer) as T;
  }

  end(): Promise<void> {
    return this.#namespaces.end();
  }

  async #add(place: Location): Promise<string> {
    const name = await this.#namespaces.add(`${this.#name}-${place}`);
    await this.run(place, ['sysctl', '-qw', ...SYSCTLS]);
    return name;
  }

  #startWorker(place: Location): (action: Action) => Promise<string | undefined> {
    const { stdin, stdout } = this.start(place, [process.execPath, WORKER]);
    const lines = createInterface({ input: stdout as NodeJS.ReadableStream })[
      Symbol.asyncIterator
    ]();
    return async (action) => {
      stdin?.write(`${JSON.stringify(action)}\n`);
      return (await lines.next()).value;
    };
  }
}
