import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { makeCertificate } from "../../../lib/base/testing-certificate.ts";
import { needsProgram } from "../../../lib/base/testing-programs.ts";
import { expiryOf } from "./expiry.ts";

test(
  "expiryOf() gives each bundle the end of its first certificate, and reads it once",
  needsProgram("openssl"),
  () => {
    const [short, long] = [makeCertificate({ days: 1 }).cert, makeCertificate({ days: 90 }).cert];
    const [shortFirst, longFirst] = [Buffer.from(short + long), Buffer.from(long + short)];

    assert.deepEqual(expiryOf(shortFirst), new X509Certificate(short).validToDate);
    assert.deepEqual(expiryOf(longFirst), new X509Certificate(long).validToDate);
    assert.equal(expiryOf(shortFirst), expiryOf(shortFirst));
  },
);
