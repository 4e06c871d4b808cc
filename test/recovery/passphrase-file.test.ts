import fc from 'fast-check';
import t from 'tap';
import { readPassphrase } from '../../src/recovery/passphrase-file.ts';
import { savedForms } from '../support/saved-forms.ts';

const TEXT = 'Küche im Süden';
/** How releases up to 0.3.0 read the file. */
const formerly = (bytes: Buffer): string => (bytes.toString().split('\n')[0] ?? '').trim();

function opens(file: Buffer, encryptedWith: string): boolean {
  const { text, misreadings } = readPassphrase(file);
  return [text, ...misreadings].includes(encryptedWith);
}

t.test('passphrase file: every saved form has the same first line', async (t) => {
  for (const [name, bytes] of savedForms(`${TEXT}\nnote\n`)) {
    const { text, isTypeable } = readPassphrase(bytes);
    t.strictSame([text, isTypeable], [TEXT, true], name);
  }
});

t.test('passphrase file: any file opens what an earlier release encrypted with it', async (t) => {
  for (const [name, bytes] of savedForms(`${TEXT}\nnote\n`)) {
    t.ok(opens(bytes, formerly(bytes)), name);
  }
  fc.assert(
    fc.property(fc.uint8Array(), (bytes) =>
      opens(Buffer.from(bytes), formerly(Buffer.from(bytes))),
    ),
  );
});

t.test(
  'passphrase file: the text typed again opens what a file of Windows encrypted',
  async (t) => {
    for (const end of ['', '\n', '\r\n']) {
      const inUtf16 = () => Buffer.from(`\ufeff${TEXT}${end}`, 'utf16le');
      for (const file of [inUtf16(), inUtf16().swap16(), Buffer.from(TEXT + end, 'latin1')]) {
        t.ok(opens(Buffer.from(TEXT), formerly(file)));
        t.notOk(opens(Buffer.from(`${TEXT}!`), formerly(file)));
      }
    }
  },
);

t.test('passphrase file: one that is no text is read as before, and marked', async (t) => {
  const bytes = Buffer.from(`ab\r${TEXT}\n`, 'latin1');
  const { text, isTypeable } = readPassphrase(bytes);
  t.strictSame([text, isTypeable], [formerly(bytes), false]);
});
