// Prints how many milliseconds the console takes to show the partitions, to turn a page, and at most to react. console_bench.py runs it.
// SPDX-License-Identifier: Apache-2.0
/* global window */
import { launch } from '../../tests/browser/browser.mjs';

const browser = await launch();
const page = await browser.newPage();
page.setDefaultTimeout(120000);
await page.addInitScript(() => {
  window.longestTask = 0;
  new PerformanceObserver(list => {
    window.longestTask = Math.max(window.longestTask, ...list.getEntries().map(task => task.duration));
  }).observe({ type: 'longtask' });
});

async function time(action, text) {
  const began = performance.now();
  await action();
  await page.getByText(text).waitFor();
  return performance.now() - began;
}

const first = await time(() => page.goto(`http://${process.argv[2]}/console/#partitions`), '1–50 of');
const next = await time(() => page.getByRole('button', { name: 'Next' }).click(), '51–100 of');
await page.waitForResponse('**/status.json');
await page.waitForResponse('**/history/*');
console.log(first, next, await page.evaluate(() => window.longestTask));
await browser.close();
