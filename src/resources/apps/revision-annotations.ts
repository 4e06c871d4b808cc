/** The annotations in which the Deployment controller numbers the templates of a Deployment. */

/** Annotation with the revision of a Deployment or ReplicaSet. */
export const REVISION = 'deployment.kubernetes.io/revision';
/** A ReplicaSet gets this annotation when its template becomes the current one again. */
export const REVISION_HISTORY = 'deployment.kubernetes.io/revision-history';
