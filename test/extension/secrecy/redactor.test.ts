import t from 'tap';
import { redactorOf } from '../../../src/extension/secrecy/redactor.ts';
import { secretValuesOf, secretWordsOf } from '../../../src/extension/secrecy/secret-words.ts';
import { atOnce } from '../../../src/lib/event-loop/time-budget.ts';

const ofValues = (yaml: string, shown?: string) => redactorOf(atOnce(secretValuesOf(yaml, shown)));

t.test('redactor: a secret is found however a message quotes it', async (t) => {
  const redact = ofValues('licence: Zq7xK2vW\ndb: {password: p#s!w, user: "a<b>Zulu9"}');
  for (const [message, expected] of Object.entries({
    "range can't iterate over Zq7xK2vW": "range can't iterate over [redacted]",
    'got map[password:p#s!w]': 'got map[password:[redacted]]',
    'Invalid value: "keyZq7xK2vWend"': 'Invalid value: "[redacted]"',
    [`data: ${btoa('Zq7xK2vW')}.`]: 'data: [redacted]=.',
    [`auth ${btoa('me:p#s!w?')}`]: 'auth [redacted]',
    '"a\\u003cb\\u003eZulu9"': '"a\\u003cb\\u003e[redacted]"',
  }))
    t.equal(redact(message), expected);
  const decrypted = redactorOf(atOnce(secretWordsOf(`data: {a: ${btoa('hunter2')}}`, 'data')));
  t.equal(decrypted('not hunter2'), 'not [redacted]');
});

t.test('redactor: keys, comments, known names and common words stay', async (t) => {
  const yaml = `# Settings of the warehouse
storage: # somewhere
  backend: server
  owner: shopfront
  script: |
    token: hunter2
    # swordfish
    echo failed to create
  after: {"inner":"Zq7xK2vW"}`;
  const redact = ofValues(yaml, 'shopfront');
  const kept = 'warehouse somewhere .storage.backend after inner shopfront apiserver failed';
  t.equal(redact(kept), kept);
  t.equal(redact('server hunter2 swordfish Zq7xK2vW'), '[redacted] '.repeat(4).trim());
});

t.test('redactor: the values of an invalid text are found', async (t) => {
  t.equal(ofValues('a: [b: "hunter2')('near hunter2'), 'near [redacted]');
});

t.test('redactor: a text that is too long to search shows no secret', async (t) => {
  const redact = ofValues('a: Zq7xK2vW');
  for (const filler of ['a.', 'A1', 'word '])
    for (const length of [7_996, 1_000_000]) {
      const text = `${filler.repeat(length).slice(0, length - 1)} Zq7xK2vW`;
      t.notMatch(redact(text), 'Zq7x');
    }
});
