/**
 * The runner loads this before each test file. If a `test.before` hook throws, uvu counts all tests
 * of the file as failed, but drops the error. This prints it.
 */

import { test } from 'uvu';

const { before } = test;
const printingErrors = (hook) => async (state) => {
  try {
    await hook(state);
  } catch (error) {
    console.error('test.before failed:', error);
    throw error;
  }
};
test.before = Object.assign((hook) => before(printingErrors(hook)), before);
