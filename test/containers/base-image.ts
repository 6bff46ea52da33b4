/**
 * Tells the report of the soak whether the containers had the base image that the Dockerfile names.
 */

/** @param variables the output of `printenv` in a container, where image.sh may have left a mark */
export function describeBaseImage(variables: string): string {
  const replaced = /^BASE_IMAGE_STAND_IN=(.+)$/m.exec(variables)?.[1];
  return replaced ? `a stand-in replaced the base image ${replaced}` : 'with the real base image';
}
