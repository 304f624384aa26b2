import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { ServiceSpecSchema } from "../../lib/wire/gen/swarm_specs_pb.ts";
import { checkPublishOnLabel } from "./limited-ports.ts";
import { withRecords } from "./volumes/testing.ts";

function specWith(label: { readonly ofService?: string; readonly ofContainers: string }) {
  const labelsOf = (value: string | undefined) => (value === undefined ? {} : { "weft.publish-on": value });
  return create(ServiceSpecSchema, {
    annotations: { labels: labelsOf(label.ofService) },
    task: { runtime: { case: "container", value: { labels: labelsOf(label.ofContainers) } } },
    endpoint: { ports: [5432, 9090].map((port) => ({ targetPort: port, publishedPort: port })) },
  });
}

test(
  "the label on containers is refused if a port that it names would be open at every address",
  withRecords((draft) => {
    const check = (label: Parameters<typeof specWith>[0]) => () => checkPublishOnLabel(draft, specWith(label), "");
    const refusal = /on containers it would leave the ports open/;

    assert.throws(check({ ofContainers: "127.0.0.1" }), refusal);
    assert.throws(check({ ofContainers: "127.0.0.1:80" }), refusal);
    assert.throws(check({ ofService: "127.0.0.1:9090", ofContainers: "127.0.0.1:5432" }), refusal);
    assert.throws(check({ ofService: "127.0.0.1:9090", ofContainers: "127.0.0.1" }), refusal);
    assert.doesNotThrow(check({ ofService: "127.0.0.1:9090", ofContainers: "127.0.0.1:9090" }));
    assert.doesNotThrow(check({ ofService: "127.0.0.1", ofContainers: "127.0.0.1:5432" }));
  }),
);
