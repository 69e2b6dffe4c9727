// Uses every page of the console. full/console_test.py prepares the cluster, and does what this asks for on standard output.
// SPDX-License-Identifier: Apache-2.0
/* global document, window, Chart */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { launch, openPage, overflowing, signIn } from './browser.mjs';

const [address, screenshots] = process.argv.slice(2);
const origin = `http://${address}`;
const MARKUP = '<img src=x onerror=window.injected=1>';
const replies = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

async function ask(action) {
  console.log(action);
  return JSON.parse((await replies.next()).value);
}

const browser = await launch();
const problems = [], tooWide = [];
let page;

async function open(options = {}) {
  await page?.context().close();
  page = await (await browser.newContext({ viewport: { width: 1280, height: 800 }, ...options })).newPage();
  page.setDefaultTimeout(Number(process.env.CAIRN_BROWSER_TIMEOUT_MS ?? 120000));
  page.on('pageerror', error => problems.push(error.stack));
  page.on('console', message => /Content Security|Trusted/.test(message.text()) && problems.push(message.text()));
  page.on('request', request => request.url().startsWith(origin) || problems.push(`asked for ${request.url()}`));
  await page.goto(`${origin}/`);
}

const go = name => openPage(page, name);
const sees = (text, within = page) => within.getByText(text).first().waitFor();
const row = text => page.getByRole('row').filter({ has: page.getByText(text, { exact: true }) }).first();

async function done(name) {
  assert.equal(await page.locator('main img').count(), 0);
  assert.equal(await page.evaluate(() => window.injected), undefined);
  assert.deepEqual(problems, []);
  if (screenshots) await page.screenshot({ path: `${screenshots}/${name}.png`, fullPage: true });
  tooWide.push(...(await overflowing(page)).map(text => `${name}: ${text}`));
}

async function overview() {
  assert.equal(page.url(), `${origin}/console/`);
  await sees('Healthy');
  assert.deepEqual(await page.locator('.zone h3').allTextContents(), ['rack-a', 'rack-b', 'rack-c']);
  await sees('operations a second · all nodes');
  await page.waitForFunction(points => Object.values(Chart.instances).every(chart =>
    chart.data.datasets.every(line => line.data.filter(point => point.y > 0).length >= points)), screenshots ? 8 : 2);
  await page.reload(); // the charts begin before the page does
  await page.waitForFunction(() => Object.values(Chart.instances).filter(chart =>
    chart.data.datasets[0]?.data[0]?.x < performance.timeOrigin).length === 5);
  await page.getByRole('img', { name: /^Node 1: [\d.,]+ MiB, Node 2: .*, Node 3: / }).first().waitFor();
  await done('overview');
  await page.getByRole('button', { name: 'Dark theme' }).click();
  assert.equal(await page.evaluate(() => window.getComputedStyle(document.body).colorScheme), 'dark');
  await done('overview-dark');
  await page.getByRole('button', { name: 'Light theme' }).click();
  await go('Hot keys');
  await sees(MARKUP);
  await sees('table customer in database shop', row('id = 42'));
  await sees('collection crm.notes', row("_id = 'first'"));
  await done('hot');
  await ask('stop the load');
}

async function partitions() {
  await go('Partitions');
  await page.getByLabel('Table').selectOption({ label: 'table visit in database shop' });
  await sees('first … hash 32768');
  assert.doesNotMatch(await page.locator('main').innerText(), /_sql|_documents|_files/);
  await done('partitions-sql');
  await page.getByLabel('Table').selectOption({ label: 'default' });
  await sees('1–4 of 4 partitions');
  await ask('split');
  await sees('1–5 of 5 partitions');
  await done('partitions');
  await page.route('**/status.json', async route => {
    const status = await (await route.fetch()).json();
    const model = status.partitions.find(partition => partition.table === 1);
    await route.fulfill({ json: { ...status, partitions: Array.from({ length: 10000 }, (_, id) => ({ ...model, id })) } });
  });
  await sees('1–50 of 10,000 partitions');
  await page.getByRole('button', { name: 'Next' }).click();
  await sees('51–100 of 10,000 partitions');
  assert.ok(await page.locator('*').count() < 2000);
  await page.unrouteAll({ behavior: 'wait' });
}

async function sqlByKeyboard() {
  async function tabTo(matches) {
    for (let presses = 0; !await page.evaluate(matches); presses++) {
      assert.ok(presses < 40, `Tab does not reach ${matches}`);
      await page.keyboard.press('Tab');
    }
  }
  await page.reload();
  await tabTo(() => document.activeElement.textContent === 'SQL');
  await page.keyboard.press('Enter');
  await page.getByLabel('SQL statements').waitFor();
  await tabTo(() => document.activeElement.tagName === 'TEXTAREA');
  await page.keyboard.press('Control+A');
  await page.keyboard.insertText(`SELECT n, n * 1.5 AS price, '${MARKUP}' AS "${MARKUP}", NULL AS nothing\nFROM generate_series(1, 2000) n`);
  await page.keyboard.press('Control+Enter');
  await sees('the first 1,000 of 2,000 rows');
  await page.getByRole('cell', { name: MARKUP }).first().waitFor();
  await done('sql');
  await page.getByLabel('SQL statements').fill(`SELECT * FROM "${MARKUP}"`);
  await page.getByRole('button', { name: 'Run' }).click();
  await sees(`Error 42P01. relation "${MARKUP}" does not exist`);
  await done('sql-error');
}

async function csvAndPlans() {
  async function run(button, sql) {
    await page.getByLabel('SQL statements').fill(sql);
    await page.getByRole('button', { name: button, exact: true }).click();
  }
  await run('Run', `SELECT '=1+1' AS "@name", ' +x' AS b, '-2+3' AS c, -1.5 AS d, 'a,"b"' AS e, NULL AS f, E'\\tx' AS g`);
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Download these as CSV' }).click()]);
  assert.equal(await readFile(await download.path(), 'utf8'),
    `\ufeff"'@name","b","c","d","e","f","g"\r\n"'=1+1","' +x","'-2+3",-1.5,"a,""b""",,"'\tx"\r\n`);
  await run('Run', "SELECT repeat('x', 20480) AS long");
  await page.getByRole('columnheader', { name: 'long' }).waitFor();
  const [whole] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Download these as CSV' }).click()]);
  assert.equal(await readFile(await whole.path(), 'utf8'), `\ufeff"long"\r\n"${'x'.repeat(20480)}"\r\n`);
  await run('Run', "SELECT repeat('x ', 5000000)");
  await sees('was cut, so there is no CSV');
  await run('Run', "SELECT 'slept' || pg_sleep(1)");
  await go('Tables');
  await go('SQL');
  await row('slept').waitFor();
  await page.getByLabel('Database').selectOption('shop');
  await page.getByLabel('Table').selectOption('public.customer');
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  await row('Customer 100').waitFor();
  assert.match(await page.getByLabel('SQL statements').inputValue(), /^SELECT 'slept'.*\nSELECT \* FROM public.customer/);
  await run('Plan with times', `SELECT name, sum(total) FROM sale JOIN customer c ON c.id = customer
WHERE name <> '${MARKUP}' GROUP BY name ORDER BY 2 DESC LIMIT 5`);
  await sees(/^5 rows · /, page.locator('.step').first());
  await sees(MARKUP, page.locator('.plan'));
  await done('plan');
  await run('Plan with times', 'DELETE FROM sale');
  await sees('Delete', page.locator('.plan'));
  await run('Plan', 'SELECT count(*) FROM sale');
  await sees('about 1 row');
  await run('Run', 'SELECT count(*) FROM sale');
  await row('5000').waitFor();
}

async function tables() {
  await go('Collections');
  await sees('crm', row('notes'));
  await sees(/^[\d.]+ (B|KiB)$/, row('notes'));
  await done('collections');
  await go('Tables');
  await sees('CQL table', row('readings'));
  await sees('dynamodb', row('baskets'));
  assert.equal(await page.getByText(/\$rows|\$keyspace|:tokens/).count(), 0);
  await page.getByLabel('Database').selectOption('shop');
  await sees(/^[\d.]+ KiB$/, row('sale'));
  await done('tables');
  await page.getByLabel('Names that contain').fill("it's");
  await page.keyboard.press('Enter');
  await sees('No name matches.');
  await page.getByLabel('Names that contain').fill('SAL');
  await page.keyboard.press('Enter');
  await page.getByRole('link', { name: 'sale', exact: true }).click();
  await page.getByRole('row', { name: 'id bigint not null identity' }).waitFor();
  await sees('CHECK', row('sale_total_check'));
  await done('schema');
  await row('sale_customer_fkey').getByRole('link', { name: 'customer' }).click();
  await page.getByRole('row', { name: `${MARKUP} date '2020-01-01'` }).waitFor();
  await done('schema-parent');
}

async function backups() {
  await go('Backups');
  await sees('None', page.locator('.figures'));
  await ask('back up');
  await page.reload();
  await sees(/ ago$/);
  await sees('24 h');
  await sees('1 backup');
  await row(/\d{13}/).waitFor();
  await done('backups');
  await go('Users');
  await sees('The cluster has no users.');
}

async function branches() {
  await go('Branches');
  await page.getByLabel('Branch default').click();
  await page.getByLabel('Name', { exact: true }).fill('trial');
  await page.keyboard.press('Enter');
  await sees("which a project can't");
  await done('branches');
  await page.getByRole('button', { name: 'Cancel' }).click();
}

async function keysAndFiles() {
  await go('Keys');
  await page.getByLabel('Keys that begin with').fill('sample:');
  await page.keyboard.press('Enter');
  await sees('7 on this page');
  const shown = { string: 'expires in', binary: '\\xff\\x00', set: 'member', list: 'second', zset: '2.5', stream: 'n = 1', hash: MARKUP };
  for (const [type, text] of Object.entries(shown)) {
    await page.getByRole('button', { name: `sample:${type}` }).click();
    await sees(text, page.locator('[aria-live]'));
  }
  await done('keys');
  await go('Files');
  await page.getByRole('link', { name: 'texts/' }).click();
  await page.getByRole('link', { name: 'a #?% b/' }).click();
  await page.getByRole('button', { name: MARKUP }).click();
  await sees('<script>window.injected = 1</script>');
  await done('files');
}

async function sessions() {
  const holder = await ask('block a session');
  await go('Sessions');
  await sees('blocks 1 session', row(String(holder)));
  await sees(`waits for ${holder}`);
  await sees(MARKUP);
  await done('sessions');
  await page.getByRole('button', { name: `End session ${holder}` }).click();
  await page.getByRole('dialog', { name: `End session ${holder}` }).getByRole('button', { name: 'Cancel' }).click();
  await page.getByRole('button', { name: `Cancel the statement of session ${holder}` }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Cancel statement' }).click();
  await sees(`The statement of session ${holder} was cancelled.`);
  await ask('wait for that session');
  await go('Statements');
  await row('UPDATE stock SET n = $1 WHERE id = $2').waitFor();
  assert.doesNotMatch(await page.locator('main').innerText(), /pg_stat_activity|describe_key/);
  await done('statements');
  await page.getByRole('link', { name: 'SELECT name FROM customer WHERE id = $1' }).click();
  await sees('95th percentile');
  await sees('customer using customer_pkey');
  await done('statement');
  await page.getByLabel('Period').selectOption('The last day');
  await sees('in each hour');
}

async function topicsViewsAndSizes() {
  await go('Topics');
  await sees(/^380$/, row(MARKUP));
  await page.getByRole('link', { name: 'orders' }).first().click();
  await sees(`Lag of ${MARKUP}`);
  await done('topic');
  await go('Views');
  await sees(/^[\d.]+ (ms|s)$/, row('public.revenue'));
  await done('views');
  await go('Sizes');
  await sees(/^32\d KiB$/, row('texts'));
  for (const database of ['shop', 'crm']) await sees(/^[1-9][\d.]* (Ki)?B$/, row(database));
  await done('sizes');
}

async function jobs() {
  await go('Jobs');
  await page.getByRole('img', { name: /map: 2 of 2 tasks; reduce: 2 of 2 tasks/ }).waitFor();
  await page.getByRole('img', { name: /clicks: reads a stream, .*; clean: runs a program/ }).waitFor();
  await done('graphs');
  await page.getByRole('link', { name: 'Job 1' }).click();
  await sees('uniq -c');
  await done('jobs');
}

async function cut() {
  await go('Cut preview');
  await page.getByLabel('Node 1').check();
  const predicted = {};
  for (const name of ['default', 'catalogue', 'carts', 'ledger']) {
    predicted[name] = await row(name).getByRole('cell').nth(3).textContent();
    assert.match(await row(name).getByRole('cell').nth(4).textContent(), /^Accepts/);
  }
  await done('cut');
  await go('Overview');
  await ask('pause the other nodes');
  await sees('This node may be cut off: it reaches 1 of 3 nodes.');
  await sees('only 1 of 3 nodes report');
  await sees('MajorityLost');
  await done('cut-off');
  assert.deepEqual(predicted, await ask('try the tables'));
  assert.equal(new Set(Object.values(predicted)).size, 3);
  await ask('resume all nodes');
  await go('Alerts');
  await sees('No alert is firing.');
  await row('MajorityLost').waitFor();
  await done('alerts');
  await ask('pause this node');
  await sees('No contact with this node.');
  await done('no-contact');
  await ask('resume all nodes');
  await page.getByText('No contact with this node.').waitFor({ state: 'detached' });
}

async function logins() {
  await ask('create users');
  await open({ colorScheme: 'dark' });
  await signIn(page, 'root', 'a password');
  await sees('operations a second · all nodes');
  await go('Files');
  await sees('texts/');
  await done('logged-in');
  await go('Users');
  await sees('admin on cluster', row('root'));
  await sees('analysts', row('ann'));
  await sees(/sale in database shop/);
  await done('users');
  await open({ viewport: { width: 420, height: 800 } });
  await signIn(page, 'guest', 'a password');
  await sees('Status not shown');
  await go('SQL');
  await page.getByRole('button', { name: 'Run' }).click();
  await sees('Error 42501.');
  await done('guest');
  await go('Branches');
  await sees('Only a user with the role admin sees branches.');
}

try {
  await open();
  for (const step of [overview, partitions, sqlByKeyboard, csvAndPlans, tables, sessions, topicsViewsAndSizes, keysAndFiles, jobs,
    backups, branches, cut, logins]) await step();
  assert.deepEqual(tooWide, []);
} catch (error) {
  console.error(problems, tooWide, await page?.locator('main').innerText());
  throw error;
} finally {
  await browser.close();
}
process.exit(0);
