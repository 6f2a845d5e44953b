/** Whether this build's packages are in the public registries. On a tag, scripts/stamp sets it. */
export const IS_PUBLISHED = false;
