/**
 * What the views of features are written with. The console's first page loads all of these files
 * anyway. Do not add a file that is loaded on demand, or every visitor would download that file.
 */

export { useCan } from './api/access.ts';
export { collectionPath, kindOf } from './api/discovery.ts';
export { hasCode, messageOf } from './api/errors.ts';
export { jsonLines } from './api/lines.ts';
export { useList, useRequest } from './api/live.ts';
export { refOf } from './api/refs.ts';
export { request, send } from './api/request.ts';
export type { KindRef, KubeObject, Live, ObjectRef } from './api/types.ts';
export type { FeatureViews } from './extension.ts';
export { Age, TimeLeft } from './ui/age.tsx';
export { Badge, StatusBadge } from './ui/badge.tsx';
export { Button } from './ui/button.tsx';
export { Command } from './ui/command.tsx';
export { Icon } from './ui/icon.tsx';
export { lazy } from './ui/lazy.tsx';
export { hrefWith, namespace, navigate, useParam } from './ui/location.ts';
export { ObjectLink } from './ui/object-link.tsx';
export { Page } from './ui/page.tsx';
export { Empty, Loaded, Loading } from './ui/states.tsx';
export { toast } from './ui/toast.tsx';
export type { Tone } from './ui/tone.ts';
