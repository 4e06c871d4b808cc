/**
 * The validation rules of each kind. Admission loads this file when the first experiment is
 * written.
 */

import { dnsChaosRules } from './dns-chaos.ts';
import { gameDayRules } from './game-day-rules.ts';
import { httpChaosRules } from './http-chaos.ts';
import { ioChaosRules } from './io-chaos.ts';
import type { ExperimentKind } from './kinds.ts';
import { networkChaosRules } from './network-chaos.ts';
import { nodeChaosRules } from './node-chaos.ts';
import { podChaosRules } from './pod-chaos.ts';
import type { SpecRules } from './rules.ts';
import { scheduleRules } from './schedule.ts';
import { statusCheckRules } from './status-check.ts';
import { stressChaosRules } from './stress-chaos.ts';
import { timeChaosRules } from './time-chaos.ts';
import { workflowRules } from './workflow.ts';

export const RULES: Readonly<Record<ExperimentKind, SpecRules<unknown>>> = {
  // Chaos Mesh's kinds that disturb pods.
  PodChaos: podChaosRules,
  NetworkChaos: networkChaosRules,
  StressChaos: stressChaosRules,
  DNSChaos: dnsChaosRules,
  HTTPChaos: httpChaosRules,
  IOChaos: ioChaosRules,
  TimeChaos: timeChaosRules,
  // Chaos Mesh's kinds that combine or watch experiments.
  Schedule: scheduleRules,
  Workflow: workflowRules,
  StatusCheck: statusCheckRules,
  // Skein's own kinds.
  GameDay: gameDayRules,
  NodeChaos: nodeChaosRules,
};
