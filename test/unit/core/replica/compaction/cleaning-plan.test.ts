/**
 * Which files the cleaner copies: few files remain, and little is written for that.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  type MeasuredFile,
  planCleaning,
} from '../../../../../src/core/replica/compaction/cleaning-plan.ts';

const mebibyte = 1024 * 1024;
const segmentBytes = 64 * mebibyte;
const limits = { segmentBytes, bytesMax: segmentBytes, isDiskFull: false };

for (const liveBytes of [1000, 100_000, 2 * mebibyte, 20 * mebibyte]) {
  test(`100 GiB of segments with ${liveBytes} bytes of records each become few files`, () => {
    const segments = 1600;
    const files: MeasuredFile[] = [];
    let written = 0;
    for (let i = 0; i < segments; i++) {
      files.push({ bytes: segmentBytes, liveBytes, isOriginal: true });
      for (let plan = planCleaning(files, limits); plan.length > 0;) {
        const bytes = plan.reduce((sum, file) => sum + file.liveBytes, 0);
        files.splice(files.indexOf(plan[0] as MeasuredFile), plan.length, {
          bytes,
          liveBytes: bytes,
          isOriginal: false,
        });
        written += bytes;
        plan = planCleaning(files, limits);
      }
    }
    const kept = segments * liveBytes;
    assert.ok(files.length <= 8 + kept / (segmentBytes / 2), `${files.length} files`);
    assert.ok(written <= 8 * kept + 2 * segments * mebibyte, `${written} bytes for ${kept}`);
  });
}

test('the short segments of a young log are copied only when they are sparse', () => {
  const original = (liveBytes: number) => ({ bytes: 4 * mebibyte, liveBytes, isOriginal: true });
  const full = Array.from({ length: 8 }, () => original(4 * mebibyte));
  assert.equal(planCleaning(full, limits), []);
  const trimmed = [original(1000), original(2000)];
  assert.equal(planCleaning([...full, ...trimmed, ...full], limits), trimmed);
});

test('on a full disk, the sparsest file is copied alone', () => {
  const files = [5000, 100, 900].map((liveBytes) => ({
    bytes: segmentBytes,
    liveBytes,
    isOriginal: true,
  }));
  assert.equal(planCleaning(files, { ...limits, isDiskFull: true }), [files[1]]);
  assert.equal(planCleaning(files, limits), files);
});

test.run();
