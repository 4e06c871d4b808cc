/** Recognizes what SOPS has encrypted. Pure. */

export type SopsFormat = 'yaml' | 'json' | 'binary' | 'dotenv' | 'ini';

const VALUE = 'ENC[AES256_GCM,data:';
/**
 * Patterns for the start of VALUE in base64, at each of the three possible alignments. They allow
 * white space anywhere, because kustomize folds long lines.
 */
const ENCODED_VALUES = [0, 1, 2].map((shift) => {
  const encoded = Buffer.from(' '.repeat(shift) + VALUE).toString('base64');
  return new RegExp([...encoded.slice(4, 24)].join('\\s*'));
});
/** Every encrypted file has a MAC, even if no value has matched its rules. */
const MACS: readonly (readonly [SopsFormat, RegExp])[] = [
  ['dotenv', /^sops_mac=ENC\[AES256_GCM,/m],
  ['ini', /^mac {0,80}= ENC\[AES256_GCM,/m],
  ['json', /"mac": ?"ENC\[AES256_GCM,/],
  ['yaml', /mac: ["']?ENC\[AES256_GCM,/],
];
const BINARY = /^\{\s*"data": ?"ENC\[[^"]*",\s*"sops":/;

/** A cheap test for a SOPS value in a file. Markdown is exempt, since a README may quote one. */
export function isEncrypted(path: string, content: Buffer): boolean {
  return !/\.md$/i.test(path) && content.includes(VALUE);
}

/** True if the content has a SOPS value, also inside base64, as in the `data` of a Secret. */
export function hasCiphertext(content: Buffer): boolean {
  const text = content.toString('latin1');
  return text.includes(VALUE) || ENCODED_VALUES.some((pattern) => pattern.test(text));
}

/**
 * Detects the format from the content, since names such as `secret.yaml.enc` do not reveal it.
 * Returns undefined if the content has no SOPS metadata.
 */
export function formatOf(content: Buffer): SopsFormat | undefined {
  const text = content.toString('latin1');
  return BINARY.test(text) ? 'binary' : MACS.find(([, mac]) => mac.test(text))?.[0];
}
