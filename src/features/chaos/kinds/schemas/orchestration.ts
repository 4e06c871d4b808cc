/** The specs of Schedule, Workflow and StatusCheck, with Chaos Mesh's fields and defaults. */

import {
  about,
  choice,
  type Fields,
  int32,
  list,
  map,
  object,
  orElse,
} from '../../../../resources/apiextensions/schema-builders.ts';
import { anything, boolean, duration, integer, string, stringMap, strings } from './shared.ts';

const EMBEDDED: Fields = {
  podChaos: anything,
  networkChaos: anything,
  stressChaos: anything,
  dnsChaos: anything,
  httpChaos: anything,
  ioChaos: anything,
  timeChaos: anything,
};

export const Schedule = object({
  'schedule!': about('A cron schedule in UTC, or an interval such as @every 5m.', string),
  'type!': about('The kind to create. Its spec is in the field of that name.', string),
  concurrencyPolicy: orElse('Forbid', choice('Forbid', 'Allow')),
  historyLimit: about('How many finished runs are kept.', int32(1)),
  startingDeadlineSeconds: { ...integer, minimum: 1, nullable: true },
  ...EMBEDDED,
  workflow: anything,
  gameDay: anything,
});

const template = object({
  'name!': string,
  'templateType!': about(
    'Serial, Parallel, Suspend, Task, Schedule, StatusCheck, or a kind of experiment.',
    string,
  ),
  deadline: about('The duration after which the step and those below it end.', string),
  children: strings,
  task: object({ 'container!': anything, volumes: list(anything), labels: stringMap }),
  conditionalBranches: list(object({ 'target!': string, expression: string })),
  ...EMBEDDED,
  schedule: anything,
  statusCheck: anything,
  abortWithStatusCheck: boolean,
});

export const Workflow = object({
  'entry!': about('The name of the first template.', string),
  'templates!': list(template),
});

export const StatusCheck = object({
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
    'criteria!': object({ 'statusCode!': about('A code or a range, such as 200-299.', string) }),
  }),
});
