import assert from "node:assert/strict";
import { test } from "node:test";
import { labelWarnings, serviceLabels } from "./service-labels.ts";

test("misspelt labels and values are named with the right ones, others are left alone", () => {
  assert.deepEqual(
    labelWarnings({ "weft.drain-timout": "30s", "weft.start_afterr": "db", [serviceLabels.affinity]: "nodes" }),
    [
      "label weft.drain-timout has no effect: did you mean weft.drain-timeout?",
      "label weft.start_afterr has no effect: did you mean weft.start-after?",
      'label weft.affinity has no effect: "nodes" is not source or node or label:KEY',
    ],
  );
  const right = {
    [serviceLabels.rebalance]: "auto",
    "weft.ip.front": "10.0.5.10",
    "weft.http.sticky": "cookie",
    team: "x",
  };
  assert.deepEqual(labelWarnings({ ...right, "weft.color-of-the-team": "red", "com.example.weft": "" }), []);
});
