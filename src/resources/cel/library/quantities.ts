/** The quantity library of Kubernetes. */

import { parseQuantity, QUANTITY_SYNTAX_MESSAGE } from '../../common/quantity.ts';
import { compare, fail, fitsInt, Opaque } from '../values.ts';
import {
  type Overload,
  orderMethods,
  overload,
  SCANS,
  spendParsing,
  succeeds,
} from './overload.ts';

export const QUANTITY = 'kubernetes.Quantity';
const NANO = 1_000_000_000n;
const NANO_DIGITS = 9;
/**
 * Arithmetic on quantities has a CEL cost of 1 whatever their length, so the number of digits needs
 * a limit of its own.
 */
const DIGITS_MAX = 1_000;
const BAD_SUFFIX = "unable to parse quantity's suffix";
const SYNTAX = /^([+-]?)(\d*)(?:\.(\d*))?((?:[eEinumkKMGTP]+[-+]?\d*)?)$/;

class QuantityValue extends Opaque {
  readonly type = QUANTITY;
  /** The value in billionths. */
  readonly key: bigint;
  /**
   * Whether the quantity was written as an integer. Upstream's `isInteger` depends on the notation,
   * not only on the value: it is false for `1000m` and `1.5Gi`.
   */
  readonly isWrittenWhole: boolean;
  constructor(nanos: bigint, isWrittenWhole: boolean) {
    super();
    this.key = nanos;
    this.isWrittenWhole = isWrittenWhole;
  }
}

/** Parses a quantity. Throws Failure. */
export function quantityValue(text: string): Opaque {
  spendParsing(text);
  const [all, sign, whole = '', fraction = '', suffix = ''] = SYNTAX.exec(text) ?? [];
  if (!all) fail(QUANTITY_SYNTAX_MESSAGE);
  const digits = (whole.replace(/^0+/, '') || '0').length + fraction.length;
  if (digits > DIGITS_MAX) fail(`a quantity may not have more than ${DIGITS_MAX} digits`);
  // Upstream represents a quantity as an integer only if it has so few digits that it is sure to
  // fit into 64 bits. The larger the binary suffix, the fewer digits are allowed.
  if (suffix.endsWith('i')) {
    const fits = fraction === '' && digits <= 11 - 3 * 'KMGTPE'.indexOf(suffix.charAt(0));
    return new QuantityValue(nanosOf(`${sign}0${whole}.${fraction}${suffix}`), fits);
  }
  // Unlike binary quantities, decimal ones are not capped at 2^63 - 1. Fractions of a billionth are
  // rounded up.
  const exponent = exponentOf(suffix) - fraction.length;
  const scale = 10n ** BigInt(Math.abs(exponent + NANO_DIGITS));
  const mantissa = BigInt(`0${whole}${fraction}`);
  const nanos = exponent + NANO_DIGITS >= 0 ? mantissa * scale : (mantissa + scale - 1n) / scale;
  return new QuantityValue(sign === '-' ? -nanos : nanos, digits <= 18 && exponent >= 0);
}

function nanosOf(text: string): bigint {
  return parseQuantity(text)?.nanos ?? fail(BAD_SUFFIX);
}

/** The power of ten that a decimal suffix stands for. */
function exponentOf(suffix: string): number {
  if (!/^[eE][-+]?\d+$/.test(suffix)) return String(nanosOf(`1${suffix}`)).length - 1 - NANO_DIGITS;
  const exponent = Number(suffix.slice(1));
  return Math.abs(exponent) <= DIGITS_MAX ? exponent : fail(BAD_SUFFIX);
}

/** Declares `quantity()` and the methods of its values. */
export function quantityFunctions(): Overload[] {
  const sign = ({ key }: QuantityValue) => BigInt(compare(key, 0n));
  const isWhole = ({ key }: QuantityValue) => key % NANO === 0n && fitsInt(key / NANO);
  const adding = (factor: bigint) => (a: QuantityValue, other: QuantityValue | bigint) => {
    const b = typeof other === 'bigint' ? new QuantityValue(other * NANO, true) : other;
    return new QuantityValue(a.key + factor * b.key, a.isWrittenWhole && b.isWrittenWhole);
  };
  return [
    overload(`quantity(string): ${QUANTITY}`, quantityValue, SCANS),
    overload('isQuantity(string): bool', succeeds(quantityValue), SCANS),
    overload(`sign(${QUANTITY}): int`, sign),
    overload(`.sign(${QUANTITY}): int`, sign, { extension: 'legacy' }),
    overload(
      `.isInteger(${QUANTITY}): bool`,
      (one: QuantityValue) => one.isWrittenWhole && isWhole(one),
    ),
    overload(`.asInteger(${QUANTITY}): int`, (one: QuantityValue) =>
      isWhole(one) ? one.key / NANO : fail('cannot convert value to integer'),
    ),
    overload(`.asApproximateFloat(${QUANTITY}): double`, ({ key }: QuantityValue) =>
      Number(`${key}e-9`),
    ),
    ...orderMethods(QUANTITY, compare),
    ...[QUANTITY, 'int'].flatMap((other) => [
      overload(`.add(${QUANTITY}, ${other}): ${QUANTITY}`, adding(1n)),
      overload(`.sub(${QUANTITY}, ${other}): ${QUANTITY}`, adding(-1n)),
    ]),
  ];
}
