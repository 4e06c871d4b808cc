/**
 * The style sheet of a GameDay's plot. It is escaped like any text, so it must contain none of
 * `&<>"'`.
 */

/**
 * A GameDay has up to ten probes, but there are five colours. So the last five are drawn dashed.
 */
const SERIES = [0, 1, 2, 3, 4].flatMap((index) => [
  `:is(.probe-${index}, .probe-${index + 5}) { --colour: var(--series-${index + 1}); }`,
  `.line.probe-${index + 5} { stroke-dasharray: 6 3; }`,
  `.key.probe-${index + 5} { border-top-style: dashed; }`,
]);

export const GAME_DAY_STYLE = [
  'ul { display: flex; flex-wrap: wrap; gap: 0.25rem 1.25rem; padding: 0; list-style: none; }',
  'li { margin: 0; }',
  '.key { display: inline-block; width: 1.25rem; margin-right: 0.4rem; vertical-align: middle; }',
  '.key { border-top: 3px solid var(--colour); }',
  '.key.shade { height: 0.8rem; border: 0; background: var(--muted); opacity: 0.25; }',
  '.key.broke { border-top: 2px dotted var(--error); }',
  '[role=group] { overflow-x: auto; }',
  'svg { display: block; width: 100%; min-width: 48rem; max-width: 80rem; }',
  'text { fill: var(--muted); font-size: 12px; }',
  'text.title { fill: var(--text); font-weight: 600; }',
  '.rule { stroke: var(--border); }',
  '.line { fill: none; stroke: var(--colour); stroke-width: 2; }',
  'path.broke { stroke: var(--error); stroke-width: 1.5; stroke-dasharray: 2 3; }',
  'circle { fill: var(--muted); stroke: var(--surface); }',
  '.step { fill: var(--muted); }',
  '.step.Passed { fill: var(--ok); }',
  '.step.Failed { fill: var(--error); }',
  '.step:is(.Inconclusive, .Aborted) { fill: var(--warning); }',
  '.step rect { opacity: 0.11; }',
  '.step .fault { opacity: 0.25; }',
  '.step text { fill: var(--text); }',
  ...SERIES,
]
  .map((rule) => `.game-day-plot ${rule}`)
  .join(' ');
