// Answers each question about a project in which things went wrong. full/diagnosis_test.py has planted them.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { PHONE, openTab, runSteps } from './tab.mjs';

const given = JSON.parse(process.argv[2]);
const LOOKUP = /^SELECT count\(\*\) AS "<img src=x onerror=window.injected=1>" FROM orders/;
const as = (user, options) => openTab(given, [user, given.passwords[user]], options);
const causeOf = (page, name) => page.locator('section.card').filter({ has: page.getByText(new RegExp(`^\\d\\. ${name}$`)) });

async function whyItWasSlow() {
  const { page, go, sees, row, press, done } = await as('app~shop', { timezoneId: 'Asia/Tokyo' });
  await go('Why it was slow');
  await page.getByLabel('Time in Asia/Tokyo').fill(new Date(given.time + 9 * 3600000).toISOString().slice(0, 19).replace(/:00$/, ''));
  await page.getByLabel('Span').selectOption('30 minutes');
  await press('Show');
  await page.waitForURL(`**/#why/${new Date(given.time).toISOString()}/1800000`);
  await sees('dropped by app', causeOf(page, 'lost index'));
  await sees(`session ${given.holder}`, causeOf(page, 'lock'));
  await sees('UPDATE orders SET note', row(`${given.holder} of app`));
  await sees('DROP INDEX orders_customer', page.getByRole('cell'));
  await page.getByRole('img', { name: /^All: .*, Locks: / }).waitFor();
  await done('why');
  await page.locator('canvas').click({ position: { x: 150, y: 100 } }); // hours ago
  await sees('The record shows no cause of slowness');
}

async function whatGotSlower() {
  const { page, go, sees, row, press, done } = await as('app~shop');
  await go('What got slower');
  await sees('now: all of orders', row('before: orders by index orders_customer'));
  await done('slower');
  await page.getByRole('link', { name: LOOKUP }).click();
  await sees('Seq Scan', page.locator('.plan'));
  await done('recorded-statement');
  await press('orders by index orders_customer');
  await sees('orders using orders_customer', page.locator('.plan'));
  await page.getByLabel('Period').selectOption('The last 14 days');
  await sees('in each 6 hours');
}

async function whatFailedAndWhoChanged() {
  const { page, go, sees, row, follow, done } = await as('app~shop');
  await go('Failures');
  await sees('invalid datetime format', row('nightly'));
  await sees('statement timeout', row('pg_sleep'));
  await done('failures');
  await go('Tables');
  await follow('orders');
  await follow('Who changed it');
  await sees('app', row('DROP INDEX orders_customer'));
  assert.doesNotMatch(await page.locator('#page').innerText(), /pg_cron/);
  await page.getByLabel('Name').fill('clerk');
  await page.keyboard.press('Enter');
  await row('DROP INDEX').waitFor({ state: 'detached' });
  await sees('app', row(/grant .*orders to clerk/i));
  await done('changes');
}

async function othersSeeTheirOwn() {
  const { page, go, sees } = await as('clerk~shop', PHONE);
  for (const [title, text] of [['Why it was slow', 'No session was seen'], ['What got slower', 'No statement got slower'], ['Failures', 'No job failed'],
    ['Changes', 'no such change'], ['Advice', "lacks the grant 'admin'"], ['Capacity', 'needs the role monitor']]) {
    await go(title);
    await sees(text);
    assert.doesNotMatch(await page.locator('#page').innerText(), /orders/, title);
  }
}

async function theAdministratorStoresASetting() {
  const { page, go, sees, row, press, done } = await as('root');
  await go('Failures');
  await sees('shop', row('nightly'));
  await go('Why it was slow');
  await page.getByLabel('Span').selectOption('30 minutes');
  await press('Show');
  await sees('project shop', causeOf(page, 'lost index'));
  await causeOf(page, 'lost index').getByRole('link').click();
  await press('Open project shop');
  await press('Store a setting');
  await page.getByLabel('Setting', { exact: true }).fill('enable_seqscan');
  await page.getByLabel('Value').fill('perhaps');
  await press('Store');
  await sees('That failed.');
  await page.getByLabel('Value').fill('off');
  await press('Store');
  await sees('off', row('enable_seqscan'));
  await go('Advice');
  await sees(LOOKUP, row('enable_seqscan'));
  await sees('% of the cost');
  await done('advice');
  await press('Remove enable_seqscan');
  await press('Remove setting');
  await row('enable_seqscan').waitFor({ state: 'detached' });
}

async function theAdviceIsTaken() {
  const { page, go, sees, row, press, done } = await as('app~shop', { colorScheme: 'dark' });
  await go('Advice');
  await page.getByRole('button', { name: /^Create an index on .*orders/ }).click();
  await sees(/CREATE INDEX CONCURRENTLY .*\(customer\)/, page.getByRole('dialog'));
  await press('Create index');
  await row('CREATE INDEX').waitFor({ state: 'detached' });
  await go('Capacity');
  await sees('another node would');
  await done('capacity');
}

await runSteps(whatGotSlower, whyItWasSlow, whatFailedAndWhoChanged, othersSeeTheirOwn, theAdministratorStoresASetting, theAdviceIsTaken);
