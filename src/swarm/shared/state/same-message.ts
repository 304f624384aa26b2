import { isDeepStrictEqual } from "node:util";
import { type DescMessage, equals, type MessageShape } from "@bufbuild/protobuf";

/** The library's `equals`, which reads every entry of every list. This skips the parts that both messages share. */
export function isSameMessage<Schema extends DescMessage>(
  schema: Schema,
  one: MessageShape<Schema>,
  other: MessageShape<Schema>,
): boolean {
  // Equal messages may still differ for Node, for example by a field that is undefined instead of missing.
  return isDeepStrictEqual(one, other) || equals(schema, one, other);
}
