/**
 * Grammars of names, labels and other identifiers. Each function returns upstream's messages; empty
 * if the value is valid.
 */

const DNS_LABEL = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/;
const DNS_SUBDOMAIN = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;
const QUALIFIED_NAME = /^([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]$/;
const CONFIG_KEY = /^[-._a-zA-Z0-9]+$/;
const PORT_NAME = /^[-a-z0-9]+$/;
/** Printable ASCII except `=`: the relaxed rule for environment variables. */
const ENV_NAME = /^[ -<>-~]+$/;

const DNS_LABEL_MAX = 63;
const DNS_SUBDOMAIN_MAX = 253;
const QUALIFIED_NAME_MAX = 63;
const LABEL_VALUE_MAX = 63;
const PORT_NAME_MAX = 15;

const EMPTY = 'must be non-empty';
const DNS_LABEL_TEXT =
  "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character";
const NOT_QUALIFIED = regexProblem(
  "must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character",
  QUALIFIED_NAME,
  ['MyName', 'my.name', '123-abc'],
);

/** Validates a DNS label (RFC 1123): names of containers, namespaces. */
export function dnsLabelProblems(value: string): string[] {
  const problems = lengthProblems(value, DNS_LABEL_MAX);
  if (DNS_LABEL.test(value)) return problems;
  if (DNS_SUBDOMAIN.test(value)) return [...problems, 'must not contain dots'];
  return [...problems, regexProblem(DNS_LABEL_TEXT, DNS_LABEL, ['my-name', '123-abc'])];
}

/** Validates a DNS label of RFC 1035: names of Services. */
export const dns1035LabelProblems = grammar(
  DNS_LABEL_MAX,
  /^[a-z]([-a-z0-9]*[a-z0-9])?$/,
  "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an alphabetic character, and end with an alphanumeric character",
  ['my-name', 'abc-123'],
);

/** Validates a DNS subdomain: names of most objects. */
export const dnsSubdomainProblems = grammar(
  DNS_SUBDOMAIN_MAX,
  DNS_SUBDOMAIN,
  "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character",
  ['example.com'],
);

/**
 * Validates a DNS search domain: a subdomain that may contain underscores, which some directories
 * use.
 */
export const searchDomainProblems = grammar(
  DNS_SUBDOMAIN_MAX,
  /^_?[a-z0-9]([-_a-z0-9]*[a-z0-9])?(\._?[a-z0-9]([-_a-z0-9]*[a-z0-9])?)*$/,
  "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '_', '-' or '.', and must start and end with an alphanumeric character",
  ['example.com'],
);

/** Validates a wildcard domain, whose first label is `*`. */
export const wildcardDomainProblems = grammar(
  DNS_SUBDOMAIN_MAX,
  /^\*\.[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/,
  "a wildcard DNS-1123 subdomain must start with '*.', followed by a valid DNS subdomain, which must consist of lower case alphanumeric characters, '-' or '.' and end with an alphanumeric character",
  ['*.example.com'],
);

/** Validates a name that only has to be a valid path segment. */
export function pathSegmentProblems(value: string): string[] {
  if (value === '.' || value === '..') return [`may not be '${value}'`];
  return ['/', '%']
    .filter((char) => value.includes(char))
    .map((char) => `may not contain '${char}'`);
}

/** Validates a label key, or any qualified name with an optional DNS prefix. */
export function labelKeyProblems(value: string): string[] {
  const parts = value.split('/');
  if (parts.length > 2) {
    return [
      `a qualified name ${NOT_QUALIFIED} with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')`,
    ];
  }
  const problems: string[] = [];
  const name = parts.at(-1) ?? '';
  if (parts.length === 2) {
    const prefix = parts[0] ?? '';
    if (prefix === '') problems.push(`prefix part ${EMPTY}`);
    else problems.push(...dnsSubdomainProblems(prefix).map((problem) => `prefix part ${problem}`));
  }
  if (name === '') problems.push(`name part ${EMPTY}`);
  else if (name.length > QUALIFIED_NAME_MAX) {
    problems.push(`name part ${lengthMessage(QUALIFIED_NAME_MAX)}`);
  }
  if (!QUALIFIED_NAME.test(name)) problems.push(`name part ${NOT_QUALIFIED}`);
  return problems;
}

/** Validates a label value. */
export const labelValueProblems = grammar(
  LABEL_VALUE_MAX,
  /^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$/,
  "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character",
  ['MyValue', 'my_value', '12345'],
);

/** Validates a key of a ConfigMap or Secret. */
export function configKeyProblems(value: string): string[] {
  const problems = lengthProblems(value, DNS_SUBDOMAIN_MAX);
  if (!CONFIG_KEY.test(value)) {
    problems.push(
      regexProblem(
        "a valid config key must consist of alphanumeric characters, '-', '_' or '.'",
        CONFIG_KEY,
        ['key.name', 'KEY_NAME', 'key-name'],
      ),
    );
  } else if (value === '.') problems.push("must not be '.'");
  else if (value === '..') problems.push("must not be '..'");
  else if (value.startsWith('..')) problems.push("must not start with '..'");
  return problems;
}

/** Validates the name of an environment variable. */
export function envNameProblems(value: string): string[] {
  if (ENV_NAME.test(value)) return [];
  return [
    "a valid environment variable name must consist only of printable ASCII characters other than '='",
  ];
}

/** Validates the name of a container port (IANA service name). */
export function portNameProblems(value: string): string[] {
  const problems: string[] = [];
  if (value.length > PORT_NAME_MAX) problems.push(lengthMessage(PORT_NAME_MAX));
  if (!PORT_NAME.test(value)) {
    problems.push('must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)');
  }
  if (!/[a-z]/.test(value)) problems.push('must contain at least one letter (a-z)');
  if (value.includes('--')) problems.push('must not contain consecutive hyphens');
  if (value.startsWith('-') || value.endsWith('-')) {
    problems.push('must not begin or end with a hyphen');
  }
  return problems;
}

/** Validates a port number. */
export function portNumberProblems(value: number): string[] {
  return Number.isInteger(value) && value >= 1 && value <= 65535
    ? []
    : ['must be between 1 and 65535, inclusive'];
}

/**
 * Validates an object's name under `rule`; with `prefix`, a generateName, to which a suffix will be
 * added.
 */
export function objectNameProblems(
  value: string,
  rule: 'dns-subdomain' | 'dns-label' | 'dns1035-label' | 'path-segment',
  prefix = false,
): string[] {
  // A prefix may end with a hyphen, because the generated suffix consists of letters and digits.
  // Like upstream, this also skips the character before the hyphen, which is checked later as part
  // of the generated name.
  const checked = prefix && /.-$/.test(value) ? `${value.slice(0, -2)}a` : value;
  switch (rule) {
    case 'dns-subdomain':
      return dnsSubdomainProblems(checked);
    case 'dns-label':
      return dnsLabelProblems(checked);
    case 'dns1035-label':
      return dns1035LabelProblems(checked);
    case 'path-segment':
      return pathSegmentProblems(prefix ? `${value}a` : value);
  }
}

/** Returns the check of a length and a pattern. */
function grammar(lengthMax: number, pattern: RegExp, text: string, examples: readonly string[]) {
  return (value: string): string[] => {
    const problems = lengthProblems(value, lengthMax);
    if (!pattern.test(value)) problems.push(regexProblem(text, pattern, examples));
    return problems;
  };
}

function lengthProblems(value: string, max: number): string[] {
  return value.length > max ? [lengthMessage(max)] : [];
}

function lengthMessage(max: number): string {
  return `must be no more than ${max} characters`;
}

/** Quotes `pattern` without its anchors, as upstream does. */
function regexProblem(text: string, pattern: RegExp, examples: readonly string[]): string {
  const quoted = examples.map((example) => `'${example}'`).join(',  or ');
  return `${text} (e.g. ${quoted}, regex used for validation is '${pattern.source.slice(1, -1)}')`;
}
