import { type Call, json, type Reply } from "../../../lib/api/call.ts";
import { checkListSizes } from "../../../lib/api/list-sizes.ts";
import type { ApiModules, Route } from "../modules.ts";
import { parseImageConfig } from "../parse/container.ts";
import { publishForContainer } from "./container-event.ts";

export const commitRoutes: readonly Route[] = [{ method: "POST", path: "/commit", handle: commit }];

async function commit(call: Call, modules: ApiModules): Promise<Reply> {
  const { query } = call;
  const sent = checkListSizes(await call.json());
  const config = sent === undefined || sent === null ? undefined : parseImageConfig(sent);
  const record = modules.containers.find(query.text("container"));
  const [repository, tag] = [query.text("repo"), query.text("tag")];
  const reference = repository === "" || tag === "" ? repository : `${repository}:${tag}`;
  const comment = query.text("comment");
  const pause = query.flagOr("pause", true);
  const options = {
    ...(reference === "" ? {} : { reference }),
    author: query.text("author"),
    comment,
    changes: query.all("changes"),
    pause,
    ...(config === undefined ? {} : { config }),
  };
  const commitNow = () => modules.images.commit(record, options, call.gone);
  const made = await (pause ? modules.containers.execs.whileNoneStarts(record.id, commitNow) : commitNow());
  publishForContainer(modules, record, "commit", { comment, imageID: made.id, imageRef: made.reference });
  return json({ Id: made.id }, 201);
}
