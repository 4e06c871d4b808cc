/** Secrets that are tokens: filled, kept true, and removed in time. */

import t from 'tap';
import type { TokenRequest } from '../../../../src/api/types.ts';
import { TestCluster } from '../support.ts';

const ANNOTATION = 'kubernetes.io/service-account.name';
const text = (value = '') => Buffer.from(value, 'base64').toString();

t.test('token secrets: filled for an account, and deleted with it', async (t) => {
  const issued: TokenRequest[] = [];
  const tokens = {
    issue: async (request: TokenRequest) => {
      issued.push(request);
      return { token: 'a.b.c', expirationTimestamp: '2126-01-01T00:00:00Z', audiences: ['api'] };
    },
  };
  const cluster = await TestCluster.start({ tokens });
  t.teardown(() => cluster.stop());
  await cluster.lead('token-secrets');
  const { client } = cluster;
  const namespace = 'default';
  const robot = { metadata: { name: 'robot', namespace } };
  await client.create('ServiceAccount', robot);
  const { metadata } = await client.create('Secret', {
    metadata: { name: 'key', namespace, annotations: { [ANNOTATION]: 'robot' } },
    type: 'kubernetes.io/service-account-token',
  });
  const get = () => client.informer('Secret').get({ namespace, name: 'key' });
  await cluster.until('the token', () => get()?.data?.['token'] !== undefined);
  const { data = {} } = get() ?? {};
  t.equal(text(data['token']), 'a.b.c');
  t.equal(text(data['namespace']), namespace);
  t.match(text(data['ca.crt']), /BEGIN CERTIFICATE/);
  t.match(issued, [
    { serviceAccount: 'robot', boundObject: { kind: 'Secret', name: 'key', uid: metadata.uid } },
  ]);
  await cluster.pass(1_000);
  t.equal(issued.length, 1, 'once');
  await client.update('Secret', {
    metadata,
    ...get(),
    data: { ...data, 'ca.crt': btoa('former') },
  });
  await cluster.until(
    'the present CA',
    () => issued.length === 2 && get()?.data?.['ca.crt'] === data['ca.crt'],
  );
  await client.delete('ServiceAccount', robot.metadata);
  await cluster.until('the secret is gone', () => get() === undefined);
});

t.test('token secrets: an expired bootstrap token is deleted', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  await cluster.lead('token-secrets');
  const { client, clock } = cluster;
  const make = (name: string, expiration: string) =>
    client.create('Secret', {
      metadata: { name, namespace: 'default' },
      type: 'bootstrap.kubernetes.io/token',
      stringData: { expiration },
    });
  await make('soon', new Date(clock.nowMs() + 60_000).toISOString());
  await make('later', new Date(clock.nowMs() + 3_600_000).toISOString());
  const names = () => cluster.list('Secret').map(({ metadata }) => metadata.name);
  await cluster.pass(100);
  t.same(names().sort(), ['later', 'soon']);
  clock.advance(60_000);
  await cluster.until('it is gone', () => !names().includes('soon'));
  t.same(names(), ['later']);
});
