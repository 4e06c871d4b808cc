/** The specs of Schedule, Workflow and StatusCheck, with Chaos Mesh's fields and defaults. */

import * as v from 'valibot';
import {
  about,
  anyObject,
  choice,
  flag,
  int32,
  integer,
  list,
  map,
  object,
  orElse,
} from '../../../../resources/declared/schema.ts';
import type { Container, Volume } from '../../../../resources/generated/kinds.ts';
import { anything, duration, string, stringMap, strings } from './shared.ts';

const EMBEDDED = {
  podChaos: anything,
  networkChaos: anything,
  stressChaos: anything,
  dnsChaos: anything,
  httpChaos: anything,
  ioChaos: anything,
  timeChaos: anything,
};

export const SCHEDULE = object({
  'schedule!': about(
    'When runs are created: a cron schedule, or an interval such as @every 5m. Times are in UTC, unless the schedule begins with a time zone, as in CRON_TZ=Asia/Tokyo.',
    string,
  ),
  'type!': about(
    "The kind of object that each run creates, such as PodChaos, Workflow or GameDay. Put that object's spec into the field of the same name, such as spec.podChaos.",
    string,
  ),
  concurrencyPolicy: orElse('Forbid', choice('Forbid', 'Allow')),
  // Unfinished runs are always kept. Default: 1, and 10 for GameDays.
  historyLimit: about(
    'How many finished runs of this Schedule are kept. Default: 1, or 10 for GameDays.',
    int32(1),
  ),
  // A run that could not start within this time is skipped. By default it starts late instead.
  startingDeadlineSeconds: v.nullable(integer(1)),
  ...EMBEDDED,
  workflow: anything,
  gameDay: anything,
});

export const TASK = object({
  'container!': anyObject<Container>(),
  volumes: list(anyObject<Volume>()),
  labels: stringMap,
});

/** Without an expression, the branch is always taken. */
export const BRANCH = object({ 'target!': string, expression: string });

export const TEMPLATE = object({
  'name!': string,
  'templateType!': about(
    'What this step of the Workflow does: Serial, Parallel, Suspend, Task, Schedule, StatusCheck, or the kind of a chaos experiment, such as PodChaos.',
    string,
  ),
  deadline: about(
    'The time, such as 5m, after which this step of the Workflow ends, together with all its child steps.',
    string,
  ),
  children: strings,
  task: TASK,
  conditionalBranches: list(BRANCH),
  ...EMBEDDED,
  schedule: anything,
  statusCheck: anything,
  // Default: true.
  abortWithStatusCheck: flag,
});

export const WORKFLOW = object({
  'entry!': about(
    'The name of the template in spec.templates with which the Workflow starts.',
    string,
  ),
  'templates!': list(TEMPLATE),
});

export const STATUS_CHECK = object({
  mode: orElse('Synchronous', choice('Synchronous', 'Continuous')),
  type: orElse('HTTP', choice('HTTP')),
  duration,
  timeoutSeconds: orElse(1, int32(1)),
  intervalSeconds: orElse(10, int32(1)),
  failureThreshold: orElse(3, int32(1)),
  successThreshold: orElse(1, int32(1)),
  recordsHistoryLimit: orElse(100, int32(1, 1000)),
  http: object({
    'url!': string,
    method: orElse('GET', choice('GET', 'POST')),
    headers: map(strings),
    body: string,
    'criteria!': object({
      'statusCode!': about(
        'The HTTP status code, or a range of codes such as 200-299, with which a request counts as a success.',
        string,
      ),
    }),
  }),
});
