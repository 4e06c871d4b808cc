/** What a feature's page needs to show a live table with filters, like the table of a kind. */

export { Filters } from './filters.tsx';
export { Grid } from './grid.tsx';
export { LiveTable } from './live-table.tsx';
export type { Row } from './rows.ts';
export { type TableData, useTable } from './use-table.ts';
export { useView } from './use-view.ts';
