import { EventEmitter } from 'node:events';
import t from 'tap';
import { runNode } from '../../src/cli/run-node.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import type { RunningNode, StartOptions } from '../../src/node/node.ts';
import { resolveConfig } from '../../src/settings/config.ts';
import type { SettingKey } from '../../src/settings/settings.ts';

const CONFIG = resolveConfig({ flags: { nodeName: 'node1' }, environment: {} }).config;

/** Runs a node with simulated signals, start and exit; records the calls. */
function begin(
  start: (options: Omit<StartOptions, 'role' | 'features'>) => Promise<RunningNode>,
  given: ReadonlySet<SettingKey> = new Set(),
) {
  let signal: (name: string) => void = () => {};
  let move: (address: string) => void = () => {};
  const exits: number[] = [];
  const ended = runNode(
    CONFIG,
    { given },
    {
      start: (_config, options) => start(options),
      onSignal: (listener) => {
        signal = listener;
      },
      watchAddress: (_address, onMoved) => {
        move = onMoved;
        return () => {
          move = () => {};
        };
      },
      exit: (code) => void exits.push(code),
      log: silentLogger,
    },
  );
  return { ended, exits, signal: (name = 'SIGTERM') => signal(name), move: () => move('10.0.0.9') };
}

function node() {
  const failed = Promise.withResolvers<Error>();
  const stopped = Promise.withResolvers<void>();
  let stops = 0;
  const running: RunningNode = {
    detectedAddresses: [],
    links: new EventEmitter(),
    failed: failed.promise,
    drainIfMachineStops: async () => {},
    stop: () => {
      stops++;
      return stopped.promise;
    },
  };
  return { running, fail: failed.resolve, finish: stopped.resolve, stops: () => stops };
}

const turn = () => new Promise((resolve) => setImmediate(resolve));

t.test('run: a signal stops the node in order, and the exit code is 0', async (t) => {
  const { running, finish, stops } = node();
  const { ended, exits, signal } = begin(async () => running);
  await turn();
  signal();
  await turn();
  t.equal(stops(), 1);
  finish();
  t.equal(await ended, 0);
  t.strictSame(exits, []);
});

t.test('run: at a shutdown of the machine the node stops only after its drain', async (t) => {
  const { running, finish, stops } = node();
  const drained = Promise.withResolvers<void>();
  const { ended, signal } = begin(async () => ({
    ...running,
    drainIfMachineStops: () => drained.promise,
  }));
  await turn();
  signal();
  await turn();
  t.equal(stops(), 0);
  drained.resolve();
  finish();
  t.equal(await ended, 0);
  t.equal(stops(), 1);
});

t.test('run: a second signal ends the process at once', async (t) => {
  const { running, finish, stops } = node();
  const { ended, exits, signal } = begin(async () => running);
  await turn();
  signal();
  signal('SIGINT');
  t.strictSame(exits, [1]);
  await turn();
  t.equal(stops(), 1);
  finish();
  await ended;
});

t.test(
  'run: a node that is told to stop while it starts undoes the start and exits with 0',
  async (t) => {
    let undone = false;
    const { ended, signal } = begin(async (options) => {
      await new Promise((resolve) => options.signal.addEventListener('abort', resolve));
      undone = true;
      throw options.signal.reason;
    });
    signal();
    t.equal(await ended, 0);
    t.ok(undone);
  },
);

t.test('run: a start that succeeds in spite of the signal is stopped', async (t) => {
  const { running, finish, stops } = node();
  const { ended, signal } = begin(async () => {
    await turn();
    return running;
  });
  signal();
  await turn();
  await turn();
  t.equal(stops(), 1);
  finish();
  t.equal(await ended, 0);
});

t.test('run: a failed start reports the reason', async (t) => {
  const { ended } = begin(() =>
    Promise.reject(new SkeinError('config-invalid', '--api-port: taken')),
  );
  await t.rejects(ended, { code: 'config-invalid', message: '--api-port: taken' });
});

t.test(
  'run: a start that fails for another reason than the signal says so even then',
  async (t) => {
    const { ended, signal } = begin(async () => {
      await turn();
      throw new SkeinError('disk-failed', 'full');
    });
    signal();
    await t.rejects(ended, { code: 'disk-failed' });
  },
);

t.test('run: a failed node ends the process with exit code 1', async (t) => {
  const { running, fail, stops } = node();
  const { ended } = begin(async () => running);
  await turn();
  fail(new Error('a failed disk'));
  t.equal(await ended, 1);
  t.equal(stops(), 0, 'nothing orderly is left to be done');
});

t.test('run: a new address of the machine restarts the node', async (t) => {
  const { running, finish, stops } = node();
  const { ended, move } = begin(async () => running);
  await turn();
  move();
  await turn();
  t.equal(stops(), 1);
  finish();
  t.equal(await ended, 'again');
});

t.test('run: a signal during that restart ends the process', async (t) => {
  const { running, finish } = node();
  const { ended, move, signal } = begin(async () => running);
  await turn();
  move();
  await turn();
  signal();
  finish();
  t.equal(await ended, 0);
});

t.test('run: an explicit address is never changed', async (t) => {
  const { running, finish, stops } = node();
  const { ended, move, signal } = begin(async () => running, new Set(['advertiseAddress']));
  await turn();
  move();
  await turn();
  t.equal(stops(), 0);
  signal();
  finish();
  t.equal(await ended, 0);
});

t.test('run: a detected second address is watched beside an explicit one', async (t) => {
  const { running, finish } = node();
  const start = async () => ({ ...running, detectedAddresses: ['fd00::9'] });
  const { ended, move } = begin(start, new Set(['advertiseAddress']));
  await turn();
  move();
  finish();
  t.equal(await ended, 'again');
});
