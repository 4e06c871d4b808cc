/** The types of values that Ingress annotations have, in the spelling of ingress-nginx. */

import { isIP } from 'node:net';
import { formatRange, hostCidr, parseRange } from '../../lib/ip.ts';
import { dnsSubdomainProblems } from '../common/names-validation.ts';
import { KNOWN_VARIABLES, type Parts, parseParts } from './nginx-variables.ts';

export type ValueType<T> = {
  /** Describes the valid values. Error messages put it after "must be". */
  readonly expected: string;
  /** Parses one trimmed line. Returns undefined if it is invalid. */
  readonly parse: (text: string) => T | undefined;
};

export type Reference = { readonly namespace?: string; readonly name: string };

/** The URL of an authentication service; `host` may be `$host`, or hold `$namespace`. */
export type AuthUrl = {
  readonly isTls: boolean;
  readonly host: string;
  readonly port: number | undefined;
  readonly uri: Parts;
};

const TEXT_CHARACTERS_MAX = 1024;
const ORIGINS_MAX = 1000;
const SECONDS_MAX = 24 * 86_400;
const SIZE_UNITS = ['', 'k', 'm', 'g'];

/** One of the words, in any case. */
export function oneOf<const Word extends string>(...words: Word[]): ValueType<Word> {
  return {
    expected: words.length === 1 ? `${words[0]}` : `one of ${words.join(', ')}`,
    parse: (text) => words.find((word) => word.toLowerCase() === text.toLowerCase()),
  };
}

/** Text of limited length that matches the pattern. */
export function matching(pattern: RegExp, expected: string): ValueType<string> {
  const parse = (text: string) =>
    text.length <= TEXT_CHARACTERS_MAX && pattern.test(text) ? text : undefined;
  return { expected, parse };
}

/** A whole number within the bounds. */
export function integer(least: number, most: number): ValueType<number> {
  return {
    expected: `a whole number from ${least} to ${most}`,
    parse: (text) =>
      /^[+-]?\d+$/.test(text) && +text >= least && +text <= most ? +text : undefined,
  };
}

/** One to `most` items, separated by commas or spaces. */
export function listOf<T>(item: ValueType<T>, most: number): ValueType<readonly T[]> {
  return {
    expected: `a list of up to ${most} items, each ${item.expected}`,
    parse(text) {
      const texts = text.split(/[\s,]+/).filter((one) => one !== '');
      if (texts.length === 0 || texts.length > most) return undefined;
      const items = texts.map(item.parse);
      return items.every((one) => one !== undefined) ? items : undefined;
    },
  };
}

/** Go's spellings, and nginx's `on` and `off`. */
export const BOOLEAN: ValueType<boolean> = {
  expected: '"true" or "false"',
  parse(text) {
    if (/^(true|t|1|on)$/i.test(text)) return true;
    return /^(false|f|0|off)$/i.test(text) ? false : undefined;
  },
};

export const TEXT = matching(/./, `at most ${TEXT_CHARACTERS_MAX} characters long`);
export const HEADER_NAME = matching(/^[\w-]+$/, "a header's name");
export const COOKIE_NAME = matching(/^[\w.-]+$/, 'a name of letters, digits, "_", "." and "-"');

/** Timers hold at most 31 bits of milliseconds, so a longer time is shortened to 24 days. */
export const SECONDS: ValueType<number> = {
  expected: 'a number of seconds',
  parse: (text) => (/^\d+s?$/.test(text) ? Math.min(parseInt(text, 10), SECONDS_MAX) : undefined),
};

export const BYTES: ValueType<number> = {
  expected: 'a size such as 512k, 8m or 1g',
  parse(text) {
    const [, digits, unit = ''] = /^(\d{1,15}) *(?:([kmg])|b)?$/.exec(text.toLowerCase()) ?? [];
    const bytes = Number(digits) * 1024 ** SIZE_UNITS.indexOf(unit);
    return Number.isSafeInteger(bytes) ? bytes : undefined;
  },
};

/**
 * A list of CIDR blocks, parsed into canonical form. An IP address becomes a block of one address.
 */
export const CIDRS = listOf<string>(
  {
    expected: 'an IP address or a CIDR block',
    parse(text) {
      const range = parseRange(isIP(text) === 0 ? text : hostCidr(text));
      return range && formatRange(range);
    },
  },
  1000,
);

/** A DNS name, parsed into lower case. It may begin with `*.`. */
export const HOST: ValueType<string> = {
  expected: 'a DNS name',
  parse(text) {
    const host = text.toLowerCase();
    return dnsSubdomainProblems(host.replace(/^\*\./, '')).length === 0 ? host : undefined;
  },
};

/**
 * A list of CORS origins, parsed into lower case. As in ingress-nginx, an invalid item does not
 * make the other items invalid.
 */
export const ORIGINS: ValueType<{ readonly valid: string[]; readonly invalid: string[] }> = {
  expected: `a list of up to ${ORIGINS_MAX} origins`,
  parse(text) {
    const items = listOf(TEXT, ORIGINS_MAX).parse(text.toLowerCase());
    const origins = items?.map((item) => item.replace(/\/$/, ''));
    const isValid = (origin: string) =>
      /^(\*|null|[a-z][a-z\d+.-]*:\/\/(\*\.)?[a-z\d][a-z\d.-]{0,252}(:\d{1,5})?)$/.test(origin);
    return (
      origins && { valid: origins.filter(isValid), invalid: origins.filter((one) => !isValid(one)) }
    );
  },
};

/** nginx's `off`, or a text and its replacement. */
export const REPLACEMENT: ValueType<readonly [from: string, to: string] | 'off'> = {
  expected: 'off, or a text and its replacement, without variables or regular expressions',
  parse(text) {
    if (text === 'off') return text;
    const [, from, to] = /^([^\s~$;]{1,256}) +([^\s$;]{1,256})$/.exec(text) ?? [];
    return from === undefined || to === undefined ? undefined : [from, to];
  },
};

export const REFERENCE: ValueType<Reference> = {
  expected: 'a name, or namespace/name',
  parse(text) {
    const [, namespace, name] = /^(?:([a-z\d-]{1,63})\/)?([a-z\d.-]{1,253})$/.exec(text) ?? [];
    if (name === undefined) return undefined;
    return namespace === undefined ? { name } : { namespace, name };
  },
};

/** Text without spaces that matches the pattern, and may have nginx's variables. */
export function template(pattern: RegExp, expected: string): ValueType<Parts> {
  const { parse } = matching(pattern, expected);
  return {
    expected: `${expected} without spaces, with no variables but ${KNOWN_VARIABLES}`,
    parse: (text) => (parse(text) === undefined || /\s/.test(text) ? undefined : parseParts(text)),
  };
}

export const LOCATION = template(/./, 'a path or URL');

export const AUTH_URL: ValueType<AuthUrl> = {
  expected: 'a URL such as http://auth.team.svc.cluster.local:4180/check',
  parse(text) {
    const pattern =
      /^(https?):\/\/(\$(?:(?:http_|best_http_)?host|server_name)|(?:[\w.-]|\$namespace\b)+)(?::(\d{1,5}))?([/?].*|\$(?:request_)?uri.*)?$/;
    const [, scheme, host, port, rest = '/'] = pattern.exec(text) ?? [];
    const uri = LOCATION.parse(rest.replace(/^\?/, '/?'));
    if (host === undefined || uri === undefined) return undefined;
    return {
      isTls: scheme === 'https',
      host: /^\$(?!namespace)/.test(host) ? '$host' : host.toLowerCase().replace(/\.$/, ''),
      port: port === undefined ? undefined : Number(port),
      uri,
    };
  },
};
