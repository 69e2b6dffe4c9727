// Looks at the pipelines of views and of a topology. full/pipelines_test.py prepares them.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { launch, overflowing } from './browser.mjs';

const [address, ODD, screenshots] = process.argv.slice(2);
const browser = await launch(), problems = [];
const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
page.setDefaultTimeout(Number(process.env.CAIRN_BROWSER_TIMEOUT_MS ?? 120000));
page.on('pageerror', error => problems.push(error.stack));

/** Waits for the box whose title matches, and gives its left edge. */
async function stage(title) {
  const box = page.locator('.graph g').filter({ has: page.locator('title', { hasText: title }) });
  await box.waitFor();
  return box.evaluate(element => Number(element.getAttribute('transform').match(/\d+/)[0]));
}

async function flows(...titles) {
  for (let at = 1; at < titles.length; at++) assert.ok(await stage(titles[at - 1]) < await stage(titles[at]), String(titles[at]));
}

async function done(name) {
  if (screenshots) await page.screenshot({ path: `${screenshots}/${name}.png`, fullPage: true });
  assert.deepEqual([...problems, ...await overflowing(page), ...await page.locator('main img').all()], [], name);
}

try {
  await page.goto(`http://${address}/#views`);
  const priced = /^public.priced: [1-9][\d.,]* rows a second, lag [\d.]+ m?s, running$/;
  await flows('orders: topic', priced, /^public.totals: .*running$/, 'totals: topic');
  await flows('public.prices: table', 'public.listed: view', priced);
  await flows(`${ODD}: stream`, /^public.quotients: .*failing$/);
  await page.getByText(/public.quotients is failing. division by zero/).waitFor();
  assert.equal(await page.locator('.graph').count(), 2);
  assert.equal(await page.locator('.graph title', { hasText: 'decoy' }).count(), 0);
  await done('view-pipelines');

  await page.getByRole('link', { name: 'Jobs', exact: true }).click();
  await flows(/^in: reads a topic, orders, [1-9][\d.,]* records a second, lag [\d.]+ m?s, running$/, /^halve: .* dead letters?, running$/, /^out: writes a topic, halves/);
  await flows(/^waits: reads a stream, <img.*held up$/, /^broken: runs SQL.*failing$/);
  await page.getByText(/Failing. relation "gone" does not exist/).waitFor();
  await flows(/^first: .*paused$/, /^second: .*paused$/);
  await done('topology-pipelines');
} finally {
  await browser.close();
}
