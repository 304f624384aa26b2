import { deriveResources, type LeaderContext, type NodeContext, type SwarmFeature } from "../../swarm/shared/mod.ts";
import { compareReleasePages, countServiceRequests } from "../http-routing/mod.ts";
import { rollBackAbandoned } from "./abandoned-releases.ts";
import { expireImages } from "./expire-images.ts";
import { PulledImages } from "./pulled-images.ts";
import { checkReleases, type Proxies } from "./release-checks.ts";
import { imagesOfRelease, releaseImages } from "./release-images.ts";

export const releasesSwarmHooks: SwarmFeature = {
  imagesKeptBy: imagesOfRelease,
  lead: watchReleases,
  startOnNode: removeExpiredImages,
};

function watchReleases(term: LeaderContext): Disposable {
  const proxies: Proxies = {
    comparePages: (request) => compareReleasePages(term, request, term.signal),
    countRequests: (request) => countServiceRequests(term, request, term.signal),
  };
  const loops = new DisposableStack();
  loops.use(deriveResources(term, releaseImages));
  loops.use(rollBackAbandoned(term));
  loops.use(checkReleases({ ...term, proxies }));
  return loops;
}

function removeExpiredImages(node: NodeContext): void {
  const { images, scope } = node;
  if (images === undefined) return;
  const options = { ...node, images };
  scope.keep("swarm-expired-images", (signal) => expireImages(options, signal));

  const pulled = new PulledImages(options);
  node.onPull((image) => pulled.add(image));
  scope.keep("swarm-pulled-images", (signal) => pulled.run(signal));
}
