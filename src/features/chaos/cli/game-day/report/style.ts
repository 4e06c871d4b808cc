/** The style sheet of the HTML report, in the console's colours. */

import { markup } from './markup.ts';

export const STYLE = markup`
:root {
  color-scheme: light dark;
  --bg: #f6f7f9; --surface: #fff; --border: #dde1e7; --text: #1a212c; --muted: #566070;
  --ok: #17693a; --warning: #805200; --error: #b3261e;
  --series-1: #2a6fdb; --series-2: #c8620a; --series-3: #0e8a72; --series-4: #a04bc4; --series-5: #c73a64;
}
@media (prefers-color-scheme: dark) {
  :root {
    --bg: #101318; --surface: #181c23; --border: #2d3440; --text: #e3e7ee; --muted: #9ca6b6;
    --ok: #6bcf8f; --warning: #e9b950; --error: #ff948a;
  }
}
body { margin: 0; background: var(--bg); color: var(--text); font: 15px / 1.45 system-ui, sans-serif; }
main { max-width: 68rem; margin: auto; padding: 1.5rem 1rem; overflow-wrap: break-word; }
h1 { margin: 0; font-size: 1.5rem; }
h2 { margin: 0 0 0.5rem; font-size: 1.05rem; }
p { margin: 0.25rem 0; }
section, .verdict {
  margin: 1rem 0; padding: 1rem; background: var(--surface);
  border: 1px solid var(--border); border-radius: 8px;
}
.Passed { --tone: var(--ok); }
.Failed { --tone: var(--error); }
.Inconclusive, .Aborted, .NoVerdict { --tone: var(--warning); }
.verdict { border-left: 6px solid var(--tone); font-size: 1.1rem; }
.verdict strong, td strong { color: var(--tone, inherit); }
.muted, th { color: var(--muted); }
ul { margin: 0.5rem 0 0; padding-left: 1.25rem; }
li + li { margin-top: 0.5rem; }
pre, code { font: 13px / 1.45 ui-monospace, monospace; }
pre { margin: 0.35rem 0; padding: 0.5rem; background: var(--bg); white-space: pre-wrap; user-select: all; }
.scrolls { overflow-x: auto; }
table { width: 100%; min-width: 36rem; border-collapse: collapse; font-size: 14px; }
th, td { padding: 0.4rem 1rem 0.4rem 0; text-align: left; vertical-align: baseline; }
td { border-top: 1px solid var(--border); }
td .muted { min-width: 9rem; overflow-wrap: anywhere; }
td:first-child, .tally { white-space: nowrap; }
`;
