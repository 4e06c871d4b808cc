/** The build makes this module from the list of features (scripts/lib/package/console.ts). */
declare module 'skein:feature-views' {
  export const FEATURE_VIEWS: readonly import('./extension.ts').FeatureViews[];
}
