import { lastReleaseRoot, testDataRoot } from "./data-roots.ts";

testDataRoot("wolddata", lastReleaseRoot);
