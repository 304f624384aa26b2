/**
 * The swarm's side of `weft deploy`: the records of releases and of their locks, the images that they keep, and the
 * leader's checks of each release. `deploy/` is the client, and shares `rules/` and `records/` with it.
 */

export { forecastRelease } from "./release-forecast.ts";
export { releaseImageKind } from "./release-images.ts";
