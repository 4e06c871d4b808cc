/** A text in the forms in which editors, shells and operating systems save it. */

const crlf = (text: string): string => text.replaceAll('\n', '\r\n');

/** By name; the decoder of users' files reads each as `text`, which must begin in ASCII. */
export function savedForms(text: string): [name: string, bytes: Buffer][] {
  return Object.entries({
    'UTF-8': Buffer.from(text),
    'UTF-8 with a mark': Buffer.from(`\ufeff${text}`),
    CRLF: Buffer.from(crlf(text)),
    CR: Buffer.from(text.replaceAll('\n', '\r')),
    'UTF-16 of PowerShell': Buffer.from(`\ufeff${crlf(text)}`, 'utf16le'),
    'UTF-16BE': Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
    'UTF-16LE without a mark': Buffer.from(text, 'utf16le'),
    'UTF-16BE without a mark': Buffer.from(text, 'utf16le').swap16(),
  });
}
