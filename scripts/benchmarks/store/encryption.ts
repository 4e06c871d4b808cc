/**
 * The cost of encryption at rest: `node scripts/benchmarks/store/encryption.ts`. Each figure is
 * shown beside the same work without encryption, and beside the cipher alone, which is the lowest
 * possible cost.
 */

import { createCipheriv, randomBytes } from 'node:crypto';
import { asIndex, asTerm } from '../../../raft/types.ts';
import { ClusterKey } from '../../../src/encryption/cluster-key.ts';
import { DEFAULT_KINDS, encodeRecord, newRecord } from '../../../src/encryption/record.ts';
import { encodeCommand } from '../../../src/store/commands.ts';
import { StoreState } from '../../../src/store/state.ts';
import { put } from '../../../test/support/store-values.ts';

const ROUNDS = 20_000;
const SIZES = [256, 1024, 16 * 1024];

/**
 * CPU time per call in microseconds, the best of three runs, to exclude other work on the machine.
 */
function measure(work: (round: number) => void): number {
  let best = Number.POSITIVE_INFINITY;
  for (let run = 0; run < 3; run++) {
    const before = process.cpuUsage();
    for (let round = 0; round < ROUNDS; round++) work(round);
    const { user, system } = process.cpuUsage(before);
    best = Math.min(best, (user + system) / ROUNDS);
  }
  return best;
}

const clusterKey = ClusterKey.generate();
const stateOf = (encrypted: boolean): StoreState => {
  const state = new StoreState({ clusterKey, historyEventsMax: 100 });
  if (encrypted) state.initialize(encodeRecord(newRecord(clusterKey, DEFAULT_KINDS, 0)));
  return state;
};

/** A write without consensus: encode, decode, apply. */
function writeMicros(kind: 'secrets' | 'configmaps', bytes: number, encrypted: boolean): number {
  const state = stateOf(encrypted);
  const text = 'x'.repeat(bytes);
  let sequence = 0;
  return measure((round) => {
    const operations = [put(`/core/${kind}/default/k${round % 100}`, { text })];
    const origin = { client: 'bench', sequence: ++sequence, acknowledged: sequence - 1, born: 0 };
    const command = {
      ...origin,
      kind: 'transaction',
      transaction: { checks: [], operations },
    } as const;
    const data = encodeCommand(command, state.encryption.inForce);
    state.apply([{ index: asIndex(state.appliedIndex + 1), term: asTerm(1), data }]);
  });
}

const key = randomBytes(32);
const row = (...cells: readonly (string | number)[]): void => {
  const texts = cells.map((cell) => (typeof cell === 'number' ? cell.toFixed(1) : cell));
  process.stdout.write(`${texts.map((text) => text.padStart(16)).join('')}\n`);
};
row(
  'bytes',
  'secret, encrypted',
  'secret, plain',
  'difference',
  'bare cipher',
  'other, on',
  'other, off',
);
for (const bytes of SIZES) {
  const value = Buffer.alloc(bytes, 'x');
  const cipher = measure(() => {
    const one = createCipheriv('aes-256-gcm', key, key.subarray(0, 12));
    one.update(value);
    one.final();
    one.getAuthTag();
  });
  const encrypted = writeMicros('secrets', bytes, true);
  const plain = writeMicros('secrets', bytes, false);
  const others = [true, false].map((on) => writeMicros('configmaps', bytes, on));
  row(String(bytes), encrypted, plain, encrypted - plain, cipher, ...others);
}

/** CPU time in milliseconds to write, and to read, a snapshot of that many Secrets of 1 kB. */
async function snapshotMs(secrets: number, encrypted: boolean): Promise<readonly number[]> {
  const state = stateOf(encrypted);
  for (let at = 0; at < secrets; at++) {
    const operations = [put(`/core/secrets/default/k${at}`, { text: 'x'.repeat(1000) })];
    const origin = { client: 'bench', sequence: at + 1, acknowledged: at, born: 0 };
    const command = {
      ...origin,
      kind: 'transaction',
      transaction: { checks: [], operations },
    } as const;
    const data = encodeCommand(command, state.encryption.inForce);
    state.apply([{ index: asIndex(at + 1), term: asTerm(1), data }]);
  }
  const chunks: Uint8Array[] = [];
  const before = process.cpuUsage();
  for await (const chunk of state.snapshot().chunks()) chunks.push(chunk);
  const written = process.cpuUsage(before);
  const between = process.cpuUsage();
  await new StoreState({ clusterKey }).restore(
    (async function* () {
      yield* chunks;
    })(),
  );
  const read = process.cpuUsage(between);
  return [written, read].map(({ user, system }) => (user + system) / 1000);
}

const SECRETS = 10_000;
process.stdout.write(`\nsnapshot of ${SECRETS} Secrets of 1 kB, ms: written, read\n`);
for (const encrypted of [true, false]) {
  await snapshotMs(SECRETS, encrypted);
  row(encrypted ? 'encrypted' : 'plain', ...(await snapshotMs(SECRETS, encrypted)));
}
