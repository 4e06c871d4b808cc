/** The format library of Kubernetes: `format.dns1123Label().validate(name)`. */

import {
  labelKeyProblems,
  labelValueProblems,
  objectNameProblems,
} from '../../common/names-validation.ts';
import { hasFormat } from '../../patterns/formats.ts';
import { Opaque, Optional, sizeOf } from '../values.ts';
import { matchCost, type Overload, overload, scanCost, spendParsing } from './overload.ts';
import { requestUriError } from './urls.ts';

type Problems = (text: string) => readonly string[];

const FORMAT = 'kubernetes.NamedFormat';
/** The cost estimate does not know which format is used, so it assumes a pattern of this cost. */
const PATTERN_COST_MAX = 32;

class Format extends Opaque {
  readonly type = FORMAT;
  readonly key: string;
  /** Validating costs as much as matching a pattern of this length. */
  readonly patternSize: number;
  readonly problems: Problems;
  constructor(name: string, patternSize: number, problems: Problems) {
    super();
    this.key = name;
    this.patternSize = patternSize;
    this.problems = problems;
  }
}

/** Declares the formats and `validate`. */
export function namedFormatFunctions(): Overload[] {
  const formats = allFormats();
  const validate = ({ problems }: Format, text: string) => {
    spendParsing(text);
    const found = problems(text);
    return new Optional(found.length === 0 ? undefined : found);
  };
  return [
    ...formats.map((format) => overload(`format.${format.key}(): ${FORMAT}`, () => format)),
    overload(
      `format.named(string): optional_type(${FORMAT})`,
      (name: string) => new Optional(formats.find(({ key }) => key === name)),
    ),
    overload(`.validate(${FORMAT}, string): optional_type(list(string))`, validate, {
      estimate: (_, text) => scanCost(text.size) * PATTERN_COST_MAX,
      actual: ({ patternSize }: Format, text: string) => matchCost(sizeOf(text), patternSize),
    }),
  ];
}

function allFormats(): Format[] {
  const ofNames = (name: string, size: number, rule: Parameters<typeof objectNameProblems>[1]) => [
    new Format(name, size, (text) => objectNameProblems(text, rule)),
    new Format(`${name}Prefix`, size, (text) => objectNameProblems(text, rule, true)),
  ];
  const ofSchemas = (name: string, size: number, problem: string) =>
    new Format(name, size, (text) => (hasFormat(text, name) ? [] : [problem]));
  return [
    ...ofNames('dns1123Label', 30, 'dns-label'),
    ...ofNames('dns1123Subdomain', 60, 'dns-subdomain'),
    ...ofNames('dns1035Label', 30, 'dns1035-label'),
    new Format('qualifiedName', 60, labelKeyProblems),
    new Format('labelValue', 40, labelValueProblems),
    new Format('uri', 1_103, (text) => [requestUriError(text) ?? []].flat()),
    ofSchemas('uuid', 70, 'does not match the UUID format'),
    ofSchemas('byte', 84, 'invalid base64'),
    ofSchemas('date', 71, 'invalid date'),
    ofSchemas('datetime', 71, 'invalid datetime'),
  ];
}
