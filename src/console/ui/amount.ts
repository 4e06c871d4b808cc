/** Parses Kubernetes quantities, and formats amounts for display. Pure. */

import type { Metric } from '../../contracts/views.ts';

const QUANTITY = /^(-?\d+(?:\.\d+)?(?:e[+-]?\d+)?)(?:([KMGTPE])i|([numkMGTPE]))?$/;
const DECIMAL_PREFIXES = 'num kMGTPE';
const BINARY_PREFIXES = ' KMGTPE';
const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

/** The number that a quantity such as `500m` or `2Gi` stands for; undefined for other text. */
export function parseQuantity(text: string): number | undefined {
  const [, digits, binary, decimal = ' '] = QUANTITY.exec(text) ?? [];
  if (digits === undefined) return undefined;
  if (binary !== undefined) return Number(digits) * 1024 ** BINARY_PREFIXES.indexOf(binary);
  return Number(digits) * 1000 ** (DECIMAL_PREFIXES.indexOf(decimal) - 3);
}

/** Cores or bytes; 0 if absent. */
export function amountOf(quantity: string | number | undefined): number {
  return parseQuantity(String(quantity ?? 0)) ?? 0;
}

/** `250m`, `1.5 cores`, `64 MiB` or `1.2 KiB/s`. */
export function formatAmount(metric: Metric, value: number): string {
  if (metric === 'cpu') {
    if (value < 0.9995) return value === 0 ? '0' : `${rounded(value * 1000)}m`;
    return `${rounded(value)} ${rounded(value) === 1 ? 'core' : 'cores'}`;
  }
  const power = Math.min(BYTE_UNITS.length - 1, Math.floor(Math.log2(Math.max(1, value)) / 10));
  const perSecond = metric === 'memory' || metric === 'diskUsed' ? '' : '/s';
  return `${rounded(value / 1024 ** power)} ${BYTE_UNITS[power]}${perSecond}`;
}

const rounded = (value: number) =>
  value >= 100 ? Math.round(value) : Number(value.toFixed(2 - Number(value >= 10)));
