// Opens the manual's site from the disk, and searches it.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { pathToFileURL } from 'node:url';
import { launch } from './browser.mjs';

const FOUND_BY = {
  '40003': 'reference/errors.html',
  'replace dead node': 'operations/nodes.html',
  'decommission': 'operations/nodes.html',
};

const browser = await launch();
const page = await browser.newPage();
const problems = [];
page.on('pageerror', error => problems.push(error.message));
page.on('request', request => /^(file|blob|data):/.test(request.url()) || problems.push(request.url()));
await page.goto(pathToFileURL('build/site/guides/sql.html').href);
for (const [words, name] of Object.entries(FOUND_BY)) {
  await page.locator('[name=query]').fill('');
  await page.locator('[name=query]').pressSequentially(words);
  await page.locator(`.md-search-result__item:nth-child(-n+5) a[href*="${name}"]`).first().waitFor();
}
await page.locator('.md-search-result__link').first().click();
await page.waitForURL(url => !url.pathname.endsWith('guides/sql.html'));
assert.ok(await page.locator('article h1').isVisible());
assert.deepEqual(problems, []);
await browser.close();
