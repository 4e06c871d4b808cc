/** The filters that admit or refuse a client by its address or credentials. */

import { createHash } from 'node:crypto';
import { Agent } from 'node:http';
import type { Test } from 'tap';
import type { Filter } from '../../../../../agents/common/routing/model.ts';
import { waitUntil } from '../../../../../src/lab/wait.ts';
import { echoOf, type Fixture } from './fixture.ts';

const PASSWORD = 'open sesame';
const LONG_PASSWORD = 'a password that is longer than two digests: ü';
const sha1 = (text: string) => createHash('sha1').update(text).digest();

/** Of PASSWORD, made by `openssl passwd` and crypt(3). */
const HASHES = {
  plain: `{PLAIN}${PASSWORD}`,
  sha: `{SHA}${sha1(PASSWORD).toString('base64')}`,
  ssha: `{SSHA}${Buffer.concat([sha1(`${PASSWORD}s\0lt`), Buffer.from('s\0lt')]).toString('base64')}`,
  apr1: '$apr1$saltsalt$HIDXe7D36X22w1CH4M1cQ.',
  bcrypt: '$2y$05$abcdefghijklmnopqrstuupx2xBUC4954936wVIjyyPHmUBFu0wCW',
  sha256: '$5$saltsalt$yrhPKxCqiWcCE9h0g86j6Ugz7SDFdFm.BjU.d8RaQnC',
  sha512:
    '$6$rounds=1000$saltsalt$/IiX/CoEcxCZ9SksEXnbjfCT1LGvD4z5OpJkaFYl/T37OAwuKZ8I8BixDhruhPLkw6lS7dw/6wQWgQnGo7lLg/',
  md5: '$1$saltsalt$Yo6tRKYGO/jWyb1etwHDS/',
  des: 'ab/G8gtZdMwak',
};
const COSTLY_HASH = '$2y$12$abcdefghijklmnopqrstuuq2uHH4t8IjTa8PV9VUUF1vssBH6WaR2';

const as = (user: string, password: string) => ({
  headers: { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` },
});

export function accessCases(t: Test, fixture: Fixture): void {
  t.test('sources: addresses of both families are allowed and denied', async (t) => {
    const allow = ['10.0.0.0/9', '2001:db8::/33', '::/96'];
    const deny = ['10.1.0.0/16', '2001:db8::1/128'];
    const site = await fixture.site({ filters: [{ type: 'sources', allow, deny }] });
    for (const client of [
      '10.0.0.0',
      '10.127.255.255',
      '::ffff:10.0.0.1',
      '2001:db8:7fff::',
      '::2',
    ]) {
      t.equal(await site.status({ client }), 200, client);
    }
    for (const client of [
      '10.128.0.0',
      '10.1.2.3',
      '2001:db8:8000::',
      '2001:db8::1',
      '::ffff:10.1.0.1',
      '0.0.0.2',
    ]) {
      t.equal(await site.status({ client }), 403, client);
    }
  });

  t.test('basic-auth: every format admits its password and no other', async (t) => {
    const users = Object.entries({ ...HASHES, long: '$apr1$x$T3hlMY9y/xOzwu7K3MPds/', odd: 'x' });
    const filter = { type: 'basic-auth', realm: 'a "b"', users } as const;
    const site = await fixture.filtered(await fixture.service(), filter);
    for (const user of Object.keys(HASHES)) {
      const [right, wrong] = [as(user, PASSWORD), as(user, `O${PASSWORD.slice(1)}`)];
      t.equal(await site.status(wrong), 401, user);
      t.has(echoOf(await site.ask(right)), right, 'the backend gets the credentials');
      t.equal(await site.status(wrong), 401, 'also after a success');
    }
    t.equal(await site.status(as('long', LONG_PASSWORD)), 200);
    const challenge = { 'www-authenticate': String.raw`Basic realm="a \"b\""` };
    t.has(await site.ask(), { status: 401, headers: challenge });
    for (const question of [
      as('nobody', PASSWORD),
      as('odd', 'x'),
      as('plain', ''),
      as('apr1', ''),
      as('bcrypt', `${PASSWORD}\0more`),
      { headers: { authorization: 'Basic A' } },
      {
        headers: {
          authorization: as('plain', PASSWORD).headers.authorization.replace('Basic', 'Bearer'),
        },
      },
    ]) {
      t.equal(await site.status(question), 401, question.headers.authorization);
    }
  });

  t.test('basic-auth: guesses run out of CPU time, and a known password does not', async (t) => {
    const users = [['user', COSTLY_HASH]] as const;
    const site = await fixture.site({ filters: [{ type: 'basic-auth', realm: '', users }] });
    // Requests of one connection stay on one thread, which has its own cache and budget.
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    t.teardown(() => agent.destroy());
    t.equal(await site.status({ ...as('user', PASSWORD), agent }), 200);
    const guess = { ...as('user', 'guess'), agent };
    await waitUntil('a refused guess', async () => (await site.status(guess)) === 503);
    t.strictSame(await site.statuses(3, { ...as('user', PASSWORD), agent }), [200, 200, 200]);
  });

  t.test('external-auth: the service decides, and only it sets its headers', async (t) => {
    const auth = await fixture.service({
      handle: ({ headers }, response) => {
        const sent = { 'x-user': 'ann', 'set-cookie': 'session=1', 'www-authenticate': 'Bearer' };
        response.writeHead(Number(headers['verdict']), sent).end();
      },
    });
    const service = await fixture.service();
    const filter: Filter = {
      type: 'external-auth',
      backend: auth.backend,
      host: 'auth.example',
      uri: ['/check?for=', { variable: 'path' }],
      responseHeaders: ['x-user', 'x-role'],
    };
    const site = await fixture.filtered(service, filter);
    const verdict = (status: number) => ({ headers: { verdict: `${status}` } });
    t.has(await site.ask(verdict(401)), { status: 401, headers: { 'www-authenticate': 'Bearer' } });
    t.equal(await site.status(verdict(403)), 403);
    for (const status of [302, 404, 503]) t.equal(await site.status(verdict(status)), 500);
    t.equal(service.seen.length, 0);

    const forged = {
      'x-user': 'root',
      'x-role': 'admin',
      x_role: 'admin',
      'x-skein-relay-backend': 'b1',
    };
    const headers = { verdict: '204', ...forged };
    const answer = await site.ask({ method: 'POST', path: '/a?b', body: 'data', headers });
    t.strictSame(answer.headers['set-cookie'], ['session=1']);
    const passed = echoOf(answer);
    t.equal(passed.body, 'data');
    t.strictSame(
      ['x-user', 'x-role', 'x_role'].map((name) => passed.headers[name]),
      ['ann', undefined, undefined],
    );
    t.has(auth.seen.at(-1), {
      method: 'GET',
      url: '/check?for=/a',
      body: '',
      headers: {
        host: 'auth.example',
        'x-original-url': `http://${site.host}/a?b`,
        'x-original-method': 'POST',
      },
    });
    t.notMatch(JSON.stringify(auth.seen), /x-skein/);

    const signIn = ['https://', { variable: 'host' } as const, '/start'];
    const inviting = await fixture.filtered(service, { ...filter, signIn });
    t.has(await inviting.ask({ ...verdict(401), path: '/a?b&c' }), {
      status: 302,
      headers: {
        location: `https://${inviting.host}/start?rd=http%3A%2F%2F${inviting.host}%2Fa%3Fb%26c`,
      },
    });
    const own = await fixture.filtered(service, {
      ...filter,
      signIn: ['/start?rd=', { variable: 'uri' }],
    });
    const { location } = (await own.ask({ ...verdict(401), path: '/a?b&c' })).headers;
    t.equal(location, '/start?rd=%2Fa%3Fb%26c');
    const { backend } = await fixture.service({ endpoints: 0 });
    const orphan = await fixture.filtered(service, { ...filter, backend });
    t.equal(await orphan.status(verdict(200)), 500, 'a service without endpoints admits nobody');
  });
}
