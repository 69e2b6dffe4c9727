// The page of backups lists what a restore has not brought, and its button dismisses that.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { launch, overflowing } from './browser.mjs';

const browser = await launch();
try {
  const page = await browser.newPage(), problems = [];
  page.setDefaultTimeout(Number(process.env.CAIRN_BROWSER_TIMEOUT_MS ?? 120000));
  page.on('pageerror', error => problems.push(error.stack));
  await page.goto(process.argv[2]);
  await page.getByRole('navigation').getByRole('link', { name: 'Backups', exact: true }).click();
  const reminder = page.getByRole('listitem').filter({ hasText: "the replication slot 'feed'" });
  await reminder.waitFor();
  await page.getByText('No backup is known to be whole').waitFor();
  assert.deepEqual(await overflowing(page), []);
  await page.getByRole('button', { name: 'Dismiss' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Dismiss all' }).click();
  await reminder.waitFor({ state: 'detached' });
  await page.getByText('Last good backup').waitFor();
  assert.deepEqual(problems, []);
} finally {
  await browser.close();
}
