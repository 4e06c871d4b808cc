import t from 'tap';
import { RecordPublisher } from '../../../../../agents/node/network/wireguard/publisher.ts';
import { FakeInformers } from '../../../../support/fake-informers.ts';

function start() {
  const seen = { writes: [] as PromiseWithResolvers<void>[], reconciles: 0 };
  const patch = (): Promise<void> => {
    const write = Promise.withResolvers<void>();
    seen.writes.push(write);
    return write.promise;
  };
  const deps = {
    client: new FakeInformers().clientWith({ patch }),
    signal: new AbortController().signal,
    pathsChanged: () => void seen.reconciles++,
  };
  return { seen, publisher: new RecordPublisher(deps, 'self') };
}

t.test('publisher: a write that fails while nobody waits is made again', async (t) => {
  const { seen, publisher } = start();
  publisher.stopWaiting();
  await publisher.publish('record');
  seen.writes[0]?.reject(new Error('no leader'));
  await new Promise(setImmediate);
  t.equal(seen.reconciles, 1);

  const again = publisher.publish('record');
  seen.writes[1]?.reject(new Error('no leader'));
  await t.rejects(again, { message: 'no leader' });
  t.equal(seen.reconciles, 1, 'a caller that waits retries after its own backoff');
});

t.test('publisher: a write that is under way is not sent twice', async (t) => {
  const { seen, publisher } = start();
  const first = publisher.publish('record');
  publisher.stopWaiting();
  await first;
  const second = publisher.publish('record');
  seen.writes[0]?.resolve();
  await second;
  t.equal(seen.writes.length, 1);
});
