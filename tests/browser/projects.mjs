// Opens the page Projects, and then every page that a project's login gets. full/projects_test.py prepares the cluster.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { launch, overflowing, signIn } from './browser.mjs';

const [address, username, password, screenshots] = process.argv.slice(2);
const EXPECTED = {
  Dashboard: 'app~shop:PASSWORD@', SQL: 'Ctrl+Enter', Tables: 'marker_shop', Collections: '0 collections', Keys: 'marker_shop', Topics: 'no topic', Files: 'marker-shop',
  Views: 'There is none', Branches: 'app~pr42@', Sizes: 'marker-shop', Sessions: 'all nodes', Statements: 'marker_shop', Jobs: 'No job has run',
  'Hot keys': 'all nodes', 'Why it was slow': 'likeliest cause first', 'What got slower': 'the worst first', Failures: 'No job failed',
  Changes: 'marker_shop', Advice: 'Indexes that would help', Capacity: 'Limited by', Users: 'marker_shop',
};

const browser = await launch();
const page = await (await browser.newContext({ viewport: { width: 1280, height: 800 } })).newPage();
const links = page.getByRole('navigation').getByRole('link'), problems = [];
page.setDefaultTimeout(Number(process.env.CAIRN_BROWSER_TIMEOUT_MS ?? 120000));
page.on('pageerror', error => problems.push(error.stack));

async function visit(title, ...texts) {
  await links.filter({ hasText: new RegExp(`^${title}$`) }).click();
  await page.getByRole('heading', { name: title, level: 1 }).waitFor();
  for (const text of texts) await page.locator('#page').getByText(text).locator('visible=true').first().waitFor();
  assert.deepEqual([...problems, ...await page.locator('.notice.bad').allTextContents()], [], title);
  if (screenshots) await page.screenshot({ path: `${screenshots}/${title}.png` });
  assert.deepEqual(await overflowing(page), [], title);
}

await page.goto(`http://${address}/`);
await visit('Partitions', 'shop: database cairn', 'blog: default');
await visit('Projects', 'shop', 'of 1 GiB', /^[\d.,]+ m?s$/, 'pr42', 'abandoned');
await signIn(page, username, password, true);
await page.getByText('Project shop', { exact: true }).waitFor();
assert.deepEqual(await links.allTextContents(), Object.keys(EXPECTED));
for (const [title, text] of Object.entries(EXPECTED)) {
  await visit(title, text);
  assert.doesNotMatch(await page.locator('body').textContent(), /blog|marker.default/, title);
}
await browser.close();
