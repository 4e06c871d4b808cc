/** Reads /skein/v1/history for the range that the address names. */

import type { UsageHistory } from '../../contracts/views.ts';
import { useRequest } from '../api/live.ts';
import { withQuery } from '../api/refs.ts';
import type { Live, Query } from '../api/types.ts';
import { SelectField } from '../ui/fields.tsx';
import { useParam } from '../ui/location.ts';

/** The nodes' interval of sampling. */
const REFRESH_MS = 15_000;
const RANGES = [
  { value: '', label: 'Last hour' },
  { value: '6h', label: 'Last 6 hours' },
];

export function useHistory(query: Query): Live<UsageHistory> {
  const [range] = useParam('range');
  return useRequest(withQuery('/skein/v1/history', { ...query, range }), { refreshMs: REFRESH_MS });
}

export function RangeField() {
  const [range, setRange] = useParam('range');
  return <SelectField label="Time" value={range} onValue={setRange} options={RANGES} />;
}
