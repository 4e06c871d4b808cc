/** Which texts are of a format, as Kubernetes' own API server was found to evaluate. */

import t from 'tap';
import { hasFormat } from '../../../src/resources/patterns/formats.ts';

const CASES: Readonly<Record<string, readonly [fit: string, unfit: string]>> = {
  byte: ['eA==', ' eA ==== _-8='],
  cidr: ['10.0.0.1/8 01.2.3.4/8 ::/0 1.2.3.4/08', '10.0.0.0 10.0.0.0/33 ::1/129 1.2.3.4/'],
  creditcard: ['4111111111111111 4111-1111-1111-1111', '4111111111111112 0000000000000000 1'],
  date: ['2024-02-29 0000-01-01', '2024-02-30 2024-1-1 2024-01-01T00:00:00Z'],
  'date-time': [
    '2024-01-01T00:00:00Z 2024-01-01t00:00:00.123z 2024-01-01T00:00:00+01:00',
    '2024-02-30T00:00:00Z 2024-01-01T24:00:00Z 2024-01-01T00:00:00 2024-01-01T00:00:00+0100',
  ],
  duration: ['1h30m 1day .5s -1s 0 1weekly 3hours PT1S', '1month 5 1y 1hrs 1hh x'],
  email: ['a@b <a@b> "a_b"@c a@[1.2.3.4] ä@b.c', 'a@ @b a@b,c@d a..b@c a.@b a@b. a(x)@b'],
  hexcolor: ['#fff ffffff', '#ffff #ggg'],
  hostname: [
    'localhost a-b example.com ä.com x--y.com',
    'a.b a.b2 a_b a..com -a.com a-b-c foo.bar.',
  ],
  ipv4: ['1.2.3.4 01.2.3.4', '1.2.3 1.2.3.256 ::1'],
  ipv6: [':: ::ffff:1.2.3.4', '1.2.3.4 fe80::1%eth0 [::1]'],
  isbn: ['0-306-40615-2 978-3-16-148410-0', '0306406153 x'],
  isbn10: ['316148410X', '316148410x 9783161484100'],
  isbn13: ['9783161484100', '9783161484101 0306406152'],
  'k8s-long-name': [`a 1.b-c ${'a'.repeat(253)}`, ` A a..b a_b -a ${'a'.repeat(254)}`],
  'k8s-short-name': [`a 1-b ${'a'.repeat(63)}`, ` A a.b a- ${'a'.repeat(64)}`],
  mac: [
    'aa:bb:cc:dd:ee:ff aa-bb-cc-dd-ee-ff-00-11 aabb.ccdd.eeff',
    'aa:bb-cc:dd:ee:ff aabbccddeeff',
  ],
  rgbcolor: ['rgb(255,0,10)', 'rgb(256,0,0) rgb(1,2) rgb(01,2,3)'],
  ssn: ['123-45-6789', '123456789'],
  uri: [
    '/a //x a:b http: http://[::1] http://a:99999',
    'a a/b :  1:2 http://a/%zz http://a:b http://[',
  ],
  uuid4: [
    '123e4567-e89b-42d3-a456-426614174000 123E4567E89B42D3A456426614174000',
    '123e4567-e89b-42d3-c456-426614174000 123e4567-e89b-32d3-a456-426614174000',
  ],
};

t.test('formats: texts are checked as upstream does', async (t) => {
  for (const [format, [fit, unfit]] of Object.entries(CASES)) {
    for (const text of fit.split(' ')) t.ok(hasFormat(text, format), `${format}: ${text}`);
    for (const text of unfit.split(' ')) t.notOk(hasFormat(text, format), `no ${format}: ${text}`);
  }
  for (const unknown of ['unheard-of', '__proto__', 'hasOwnProperty']) {
    t.equal(hasFormat('anything', unknown), true, unknown);
  }
});
