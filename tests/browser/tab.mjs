// A tab of the console, with the steps that tests take in it. It fails the test on any error of the page's scripts.
// SPDX-License-Identifier: Apache-2.0
/* global window */
import assert from 'node:assert/strict';
import { launch, openPage, overflowing, signIn } from './browser.mjs';

export const PHONE = { viewport: { width: 375, height: 667 }, hasTouch: true };

const browser = await launch(), problems = [];

/** `given` has the node's `origin`, and may name a directory for `screenshots`. The node's certificate is that of a test's own authority. */
export async function openTab(given, login, options = {}) {
  const page = await (await browser.newContext({ viewport: { width: 1280, height: 800 }, ignoreHTTPSErrors: true, ...options })).newPage();
  page.setDefaultTimeout(Number(process.env.CAIRN_BROWSER_TIMEOUT_MS ?? 120000));
  page.on('pageerror', error => problems.push(error.stack));
  page.on('response', response => response.headers()['www-authenticate'] && problems.push(`${response.url()} opens the browser's own dialog`));
  await page.goto(given.origin);
  if (login) await signIn(page, ...login);
  return {
    page,
    go: name => openPage(page, name),
    sees: (text, within = page) => within.getByText(text).locator('visible=true').first().waitFor(),
    row: text => page.getByRole('row').filter({ hasText: text }).first(),
    press: name => page.getByRole('button', { name, exact: true }).first().click(),
    follow: name => page.locator('main').getByRole('link', { name, exact: true }).first().click(),
    async done(name) {
      if (given.screenshots) await page.screenshot({ path: `${given.screenshots}/${name}.png`, fullPage: true });
      assert.deepEqual([...problems, ...await overflowing(page)], [], name);
      assert.deepEqual([await page.locator('#page img').count(), await page.evaluate(() => window.injected)], [0, undefined], name);
    },
  };
}

/** Runs each step in tabs of its own, and reports all that fail. */
export async function runSteps(...steps) {
  for (const step of steps) {
    await step().catch(async error => {
      console.error(step.name, error, problems.splice(0), await browser.contexts().at(-1)?.pages()[0].locator('body').innerText());
      process.exitCode = 1;
    });
    for (const context of browser.contexts()) await context.close();
  }
  await browser.close();
}
