// Pages and filters rows, documents and records, and compares a branch. full/data_test.py prepares the project.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { launch, overflowing, signIn } from './browser.mjs';

const [address, password, ODD, screenshots] = process.argv.slice(2);
const browser = await launch(), problems = [];
let page;

async function logIn(username) {
  page = await (await browser.newContext({ viewport: { width: 1280, height: 800 } })).newPage();
  page.setDefaultTimeout(Number(process.env.CAIRN_BROWSER_TIMEOUT_MS ?? 120000));
  page.on('pageerror', error => problems.push(error.stack));
  await page.goto(`http://${address}/`);
  await signIn(page, username, password, true);
  await sees('Project shop');
}

const sees = text => page.getByText(text).first().waitFor();
const follow = name => page.getByRole('link', { name, exact: true }).first().click();
const press = name => page.getByRole('button', { name, exact: true }).click();
const field = name => page.getByLabel(name, { exact: true });

/** Waits for the page with that range, and checks its first row. */
async function shows(range, ...texts) {
  await page.getByText(range, { exact: true }).waitFor();
  const first = await page.locator('tbody tr').first().innerText();
  for (const text of texts) assert.ok(first.includes(text), `${first} lacks ${text}`);
}

async function done(name) {
  if (screenshots) await page.screenshot({ path: `${screenshots}/${name}.png`, fullPage: true });
  assert.deepEqual([...problems, ...await overflowing(page), ...await page.locator('main img').all()], [], name);
}

async function filterRows(column, comparison, value) {
  await field('Column').selectOption(column);
  await field('Comparison').selectOption(comparison);
  await field('Value').fill(value);
  await press('Show');
}

async function rows() {
  await follow('Tables');
  await sees('long_name');
  await done('long-names');
  await follow(ODD);
  await shows('1–50', 'customer1@');
  await done('rows');
  await press('Next');
  await press('Next');
  await shows('101–120', 'customer101@');
  assert.ok(await page.getByRole('button', { name: 'Next' }).isDisabled());
  await press('Previous');
  await shows('51–100', 'customer51@');
  for (const filter of [['any column', 'contains', ODD.toUpperCase()], ['a "note"', '=', ODD]]) {
    await filterRows(...filter);
    await shows('1–1', 'customer77@', ODD);
  }
  await field('Order').selectOption('last key first');
  await filterRows('id', '<', '10');
  await shows('1–9', 'customer9@');
  await filterRows('id', '=', '1 OR true');
  await sees('invalid input syntax for type integer');
  await follow('Tables');
  await follow('ticket');
  await press('Show');
  await sees('read-only transaction');
}

async function documents() {
  await follow('Collections');
  await follow('a/b %');
  await press('Next');
  await shows('51–60');
  await done('documents');
  await field('Filter').fill(JSON.stringify({ note: `${ODD}42`, n: { $gt: 1 } }));
  await press('Show');
  await shows('1–1', '100%42');
}

async function records() {
  await follow('Topics');
  await follow('orders');
  await press('Next');
  await shows('51–91', 'customer-50');
  await field('From offset').fill('-2');
  await press('Show');
  await shows('1–6', 'customer-28');
  await done('records');
  await field('Key or value contains').fill(ODD);
  await press('Show');
  await shows('1–1', '\\xff\\x00', 'the beginning of 19.6 KiB', `trace: ${ODD}`);
  await field('Partition').fill('1');
  await press('Show');
  await sees('No records.');
}

async function differences() {
  const row = name => page.getByRole('row', { name });
  await follow('Branches');
  await press('Compare trial');
  for (const name of ['parent table public.later', 'email of cairn text NOT NULL', `"${ODD}" of cairn 0 0 7`, 'crm.a/b % 0 0 1']) await row(name).waitFor();
  await done('differences');
  await page.getByLabel('as it was at the branching').check();
  await row('0 0 7').waitFor();
  assert.equal(await row('public.later').count(), 0);
}

async function fewerRights() {
  await logIn('clerk~shop');
  await follow('Tables');
  await follow(ODD);
  await shows('1–50', '@example.com');
  assert.deepEqual(await page.locator('thead').first().locator('th').allTextContents(), ['email']);
  await follow('Collections');
  await field('Collection').fill('a/b %');
  await field('Database').fill('crm');
  await press('Open');
  await sees('permission denied');
  await page.goto(`http://${address}/console/#topics/orders`);
  await sees(/lacks the grant .* topic/);
}

try {
  await logIn('app~shop');
  assert.deepEqual(await page.locator('nav h2').allTextContents(), ['Data', 'Activity', 'Diagnosis', 'Project']);
  for (const step of [rows, documents, records, differences, fewerRights]) await step();
} catch (error) {
  console.error(problems, await page.locator('main').innerText());
  throw error;
} finally {
  await browser.close();
}
