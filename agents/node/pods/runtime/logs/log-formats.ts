/** The two formats of log files. Code outside this folder handles a format only by its name. Pure. */

import { resolve } from 'node:path';
import { jsonOrUndefined } from '../../../../../src/lib/json-or-undefined.ts';
import { fixedTime, type LogEntry, type LogFormat } from './log-entries.ts';

/** Stored with kept logs. */
export type LogFormatName = keyof typeof FORMATS;

/** `{"log":"text\n","stream":"stdout","time":"2027-01-31T03:12:07.4Z"}` */
const JSON_FILE: LogFormat = {
  encoding: 'utf8',
  settleMs: 0,
  cutsAtRotation: false,
  parse: (raw) => jsonEntry(raw) ?? jsonEntry(raw.slice(Math.max(0, raw.lastIndexOf('{"log":"')))),
  around: { start: 'g":"', end: String.raw`(\\r)?(\\n)?"`, before: '', after: '.*,' },
  // <root>/containers/<id>/<id>-json.log
  root: '../../..',
};

/** `2027-01-31T04:12:07.4+01:00 stdout F text`, with `P` for a piece that does not end its line. */
const CRI: LogFormat = {
  encoding: 'latin1',
  // containerd writes its last few KiB in the background, and tells nobody when it is done.
  settleMs: 200,
  cutsAtRotation: true,
  parse: criEntry,
  around: { start: ' [FP] ', end: '[^ -~]?$', before: ' std(out|err).*', after: '' },
  // <root>/pods/<pod>/<container>/<attempt>.log
  root: '../../../..',
};

const FORMATS = { 'json-file': JSON_FILE, cri: CRI } as const;

/**
 * Not anchored: a power cut or a full disk may leave zeros or the start of an entry, and the next
 * entry then follows on the same line.
 */
const CRI_HEAD =
  /(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d) (stdout|stderr) ([FP])\S* /;

/** The latest conversion to UTC. Most entries share their second with the entry before. */
let converted = { local: '', utc: '' };

/** Kept logs of release 0.5.0 name no format. */
export function logFormat(name: LogFormatName = 'json-file'): LogFormat {
  return FORMATS[name];
}

/** The format of the log whose current file a runtime has named. */
export function formatNameOf(logPath: string): LogFormatName {
  return logPath.endsWith('-json.log') ? 'json-file' : 'cri';
}

/** A folder on the log's disk that outlasts the container, and that no log shipper reads. */
export function logRootOf(logPath: string): string {
  return resolve(logPath, logFormat(formatNameOf(logPath)).root);
}

function jsonEntry(raw: string): LogEntry | undefined {
  const { log, stream, time } = (jsonOrUndefined(raw) ?? {}) as Record<string, unknown>;
  if (typeof log !== 'string' || typeof time !== 'string') return undefined;
  return { time: fixedTime(time), stream: stream === 'stderr' ? stream : 'stdout', text: log };
}

function criEntry(raw: string): LogEntry | undefined {
  const found = CRI_HEAD.exec(raw);
  if (found === null) return undefined;
  const [head, seconds = '', fraction = '', zone, stream, tag] = found;
  const utc = zone === 'Z' ? seconds : inUtc(`${seconds}${zone}`);
  if (utc === '') return undefined;
  return {
    time: `${utc}.${fraction.padEnd(9, '0')}Z`,
    stream: stream === 'stderr' ? stream : 'stdout',
    text: raw.slice(found.index + head.length) + (tag === 'F' ? '\n' : ''),
  };
}

/** Whole seconds without a zone; '' if there is no such time. */
function inUtc(local: string): string {
  if (local !== converted.local) {
    const ms = Date.parse(local);
    converted = { local, utc: Number.isNaN(ms) ? '' : new Date(ms).toISOString().slice(0, 19) };
  }
  return converted.utc;
}
