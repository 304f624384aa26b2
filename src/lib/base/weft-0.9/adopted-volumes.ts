/**
 * A leader of 0.9.0 does not give a service's earlier specs the volumes that `weft deploy` adopts, so its rollback would
 * start with empty ones. The client therefore first writes the deployed spec with those volumes.
 */
export const leaderMayDropAdoptedVolumes = true;
