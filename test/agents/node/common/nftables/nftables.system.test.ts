import { createInterface } from 'node:readline';
import t from 'tap';
import type { Nftables, NftListing } from '../../../../../agents/node/common/nftables/port.ts';
import { type ErrorCode, SkeinError } from '../../../../../src/lib/errors.ts';
import { TestNamespaces } from '../../../../support/netns.ts';
import { nftablesConformance } from './nftables-conformance.ts';

const WORKER = new URL('./nft-worker.ts', import.meta.url).pathname;

/** libnftables in a namespace of its own. */
class NamespacedNftables implements Nftables {
  readonly #ask: (request: object) => Promise<unknown>;

  constructor(ask: (request: object) => Promise<unknown>) {
    this.#ask = ask;
  }

  async run(script: string): Promise<void> {
    await this.#ask({ run: script });
  }

  async list(what: string): Promise<NftListing> {
    return (await this.#ask({ list: what })) as NftListing;
  }

  async generation(): Promise<number> {
    return (await this.#ask({ generation: true })) as number;
  }
}

const namespaces = new TestNamespaces();
await namespaces.add('nft');
const child = namespaces.start('nft', [process.execPath, WORKER]);
const lines = createInterface({ input: child.stdout as NodeJS.ReadableStream });
const answers = lines[Symbol.asyncIterator]();
t.teardown(() => namespaces.end());

async function ask(request: object): Promise<unknown> {
  child.stdin?.write(`${JSON.stringify(request)}\n`);
  const { value, done } = await answers.next();
  if (done) throw new Error('the worker ended');
  const answer = JSON.parse(value) as { value?: unknown; code?: ErrorCode; message?: string };
  if (answer.message === undefined) return answer.value;
  throw new SkeinError(answer.code ?? 'network-failed', answer.message);
}

const nftables = new NamespacedNftables(ask);

nftablesConformance('libnftables', async () => nftables);

// All descriptors that select(2) can take are in use.
const crowded = new NamespacedNftables((request) => ask({ ...request, crowd: 1100 }));
nftablesConformance('with 1100 open files', async () => crowded);

t.test('libnftables: without file descriptors a call fails, and the process lives', async (t) => {
  // For `iif`, the library opens a second socket.
  const run = 'table ip short { chain input { iif lo accept; }; }';
  const refusal = { code: 'network-failed', message: /too many open files/ };
  for (const free of [0, 1]) await t.rejects(ask({ run, free }), refusal);
  await nftables.run(run);
  await t.rejects(ask({ list: 'table ip short', free: 1 }), refusal);
  t.match(JSON.stringify(await nftables.list('table ip short')), '"iif"');
  await nftables.run('delete table ip short');
});
