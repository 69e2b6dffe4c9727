// The console over TLS: signing in and out, every page with few rights and on a phone, and data that is easy to show wrongly.
// full/secure_test.py prepares the cluster.
// SPDX-License-Identifier: Apache-2.0
/* global Chart, document, getSelection */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { signIn } from './browser.mjs';
import { PHONE, openTab, runSteps } from './tab.mjs';

const given = JSON.parse(process.argv[2]);
const as = (user, options) => openTab(given, [user, given.passwords[user]], options);
const sql = text => execFileSync(given.binary, ['sql', text], { encoding: 'utf8' });

async function signsInAndOut() {
  const { page, sees, press, go, done } = await openTab(given);
  await page.goto(`${given.origin}/console/#backups`);
  await page.getByLabel('User').fill('passer');
  await page.getByLabel('Password').fill('wrong');
  await page.keyboard.press('Enter');
  await sees('The user name or the password is wrong.');
  await done('wrong-password');
  await signIn(page, 'passer', given.passwords.passer);
  await sees('Last good backup');
  await go('SQL');
  await page.getByLabel('SQL statements').fill('SELECT private');
  await page.reload();
  assert.equal(await page.getByLabel('SQL statements').inputValue(), 'SELECT private');
  sql("ALTER USER passer PASSWORD 'another'");
  await sees('Sign in again.');
  await signIn(page, 'passer', 'another');
  assert.equal(await page.getByLabel('SQL statements').inputValue(), 'SELECT private');
  await press('Sign out');
  await sees('Sign in to Cairn');
  assert.deepEqual(await page.evaluate(() => Object.keys(sessionStorage)), []);
}

async function takesACertificate() {
  const { page, sees } = await openTab(given, null,
    { clientCertificates: [{ origin: given.origin, certPath: 'certs/users/watcher/tls.crt', keyPath: 'certs/users/watcher/tls.key' }] });
  await sees('watcher', page.locator('#account'));
  await sees('operations a second · all nodes');
}

/** `expected` has a text for every page of the menu. */
async function walk(name, { page, go, sees, done }, expected) {
  for (const [title, text] of Object.entries(expected)) {
    await go(title);
    await sees(text, page.locator('#page'));
    await done(`${name}-${title}`);
    assert.doesNotMatch(await page.locator('#page').innerText(), /Not available|undefined|NaN/, title);
  }
  assert.deepEqual(await page.locator('nav a').allTextContents(), Object.keys(expected));
}

const [CONNECT, ADMIN, MONITOR] = ["lacks the grant 'connect'", 'This page needs the role admin', 'This page needs the role monitor'];
const OF_MONITOR = {
  Projects: ADMIN, SQL: 'Ctrl+Enter', Tables: CONNECT, Collections: CONNECT, Keys: "lacks the grant 'read'",
  Topics: 'topics and consumer groups on which you have the grant read', Files: 'buckets on which you have the grant read', Views: CONNECT,
  Branches: 'Only a user with the role admin', Sizes: CONNECT, Sessions: 'idle in transaction', Statements: 'who uses what', Jobs: ADMIN,
  'Hot keys': 'all nodes', 'Why it was slow': 'likeliest cause first', 'What got slower': 'the worst first', Failures: 'No job failed',
  Changes: 'your own changes', Advice: CONNECT, Capacity: 'Limited by', Overview: '2 of 2', Alerts: 'Resolved', Partitions: 'Leaders by node', Backups: 's3://vault/console', Users: ADMIN,
  'Cut preview': 'Node 2',
};

async function everyPageAsMonitor() {
  const tab = await as('watcher');
  await walk('monitor', tab, OF_MONITOR);
  await tab.go('Sessions');
  await tab.sees('hidden', tab.row('idle in transaction'));
  assert.doesNotMatch(await tab.page.locator('#page').innerText(), /confidential|End/);
}

const everyPageWithoutRights = async () => walk('guest', await as('guest'), { ...OF_MONITOR, Sessions: CONNECT, Statements: CONNECT,
  'Why it was slow': CONNECT, 'What got slower': CONNECT, Failures: CONNECT, Changes: CONNECT, Capacity: MONITOR,
  'Hot keys': MONITOR, Overview: MONITOR, Alerts: MONITOR, Partitions: MONITOR, Backups: MONITOR, 'Cut preview': MONITOR });

async function everyPageOnAPhone() {
  const tab = await as('root', PHONE);
  assert.ok((await tab.page.locator('aside').boundingBox()).height < 60);
  await tab.press('Menu');
  await tab.done('phone-menu');
  const { Projects, SQL, Tables, Collections, Keys, Topics, Files, Views, Branches, Sizes, Sessions, ...others } = { ...OF_MONITOR,
    Projects: 'grandchild', Tables: 'vacant', Collections: '0 collections', Keys: 'No keys', Topics: 'no topic', Files: 'odd/', Views: 'There is none',
    Branches: 'grandchild', Sizes: 'odd', Sessions: 'confidential', Jobs: 'No job has run', Users: 'watcher',
    Changes: 'vacant', Advice: 'Indexes that would help' };
  await walk('phone', tab, { Projects, SQL, Tables, Collections, Keys, Topics, Files, Views, Branches, Sizes, Sessions, 'Locks and slots': 'confidential', ...others });
}

async function timesHaveAZone() {
  const { page, go, sees, row, done } = await as('root', { timezoneId: 'Asia/Tokyo', locale: 'en-US' });
  await go('Backups');
  await sees(/\d:\d\d:\d\d\s[AP]M GMT\+9/, row('1 backup'));
  assert.doesNotMatch(await page.locator('#page').innerText(), /\d:\d\d:\d\d(?!\s[AP]M GMT\+9)/);
  await done('backups-in-s3');
}

async function everyKeyIsReachable() {
  const { page, go, sees, press, follow, done } = await as('root');
  for (const key of given.keys) {
    await go('Files');
    const names = ['odd', ...key.split('/')].map(name => name || '(no name)');
    for (const name of names.slice(0, -1)) await follow(`${name}/`);
    await press(names.at(-1));
    await sees(`content of ${key}`);
    const [download] = await Promise.all([page.waitForEvent('download'), press('Download')]);
    assert.equal(readFileSync(await download.path(), 'utf8'), `content of ${key}`);
  }
  await page.goto(`${given.origin}/console/#files/odd/img`);
  await sees('(no name)/');
  await done('odd-keys');
  await page.goto(`${given.origin}/console/#files/odd/many`);
  await press('Next');
  await sees('201');
  await press('Previous');
  await sees('001');
}

async function figuresAreTrue() {
  const { page, go, sees, row, press, done } = await as('root');
  await go('Tables');
  for (const name of ['vacant', 'parted']) assert.equal(await row(name).getByRole('cell').nth(3).textContent(), '0', name);
  await go('SQL');
  await page.getByLabel('SQL statements').fill(`WITH slow AS MATERIALIZED (SELECT pg_sleep(0.4) AS slept)
    SELECT count(*) FROM slow, generate_series(1, 4) n WHERE (SELECT pg_sleep(0.05 + 0 * n)::text) = '' ORDER BY 1`);
  await press('Plan with times');
  await sees('CTE slow');
  const steps = await page.locator('.step').evaluateAll(all => all.map(step => [step.innerText, parseInt(step.querySelector('.bar').title)]));
  const shareOf = name => steps.find(([text]) => text.startsWith(name))[1];
  assert.ok(shareOf('CTE slow') + shareOf('SubPlan 1') > 75, steps.join('\n'));
  await done('subplans');
}

async function sizesSayWhatGoesNext() {
  sql(`CREATE TABLE clicks (at timestamptz PRIMARY KEY) PARTITION BY RANGE (at) WITH (partition_every = '1 day', keep = '90 days');
    CREATE TABLE logins (id int PRIMARY KEY, ends timestamptz); CREATE INDEX ON logins (ends)`);
  sql("ALTER TABLE logins SET (ttl_column = 'ends')");
  const { go, sees, row, done } = await as('root');
  await go('Sizes');
  await sees('rows by ends', row('logins'));
  await sees(/clicks_/);
  await done('next-to-go');
}

async function noPercentileExceedsTheLongest() {
  const { page, go } = await as('root');
  await go('Overview');
  const began = performance.now();
  sql('SELECT pg_sleep(6)');
  const took = performance.now() - began;
  const slowest = await page.waitForFunction(() => Object.values(Chart.instances).flatMap(chart => chart.data.datasets)
    .find(line => line.label === '99th percentile')?.data.findLast(point => point.y >= 5000)?.y);
  assert.ok(await slowest.jsonValue() <= took);
}

async function aRefreshKeepsThePlace() {
  const { page, go, row } = await as('root', { viewport: { width: 1280, height: 400 } });
  await go('Sessions');
  const cell = row('confidential').getByText('confidential');
  await cell.selectText();
  const place = () => page.evaluate(() => [String(getSelection()), document.querySelector('.scroll').scrollTop,
    [...document.querySelectorAll('[id^=end-]')].slice(0, 10).map(button => button.id)]);
  await page.locator('.scroll').evaluate(element => element.scrollTo(0, 120));
  const before = await place();
  await (await cell.elementHandle()).waitForElementState('hidden'); // it was replaced
  assert.deepEqual(await place(), before);
  assert.ok(before[0].includes('confidential') && before[1] === 120, String(before));
}

async function branchesKnowTheirParent() {
  const { page, go, sees, row, press, done } = await as('root');
  const parentOf = name => page.getByRole('row', { name: new RegExp(`^${name} `) }).getByRole('cell').nth(1).textContent();
  assert.deepEqual([await parentOf('child'), await parentOf('grandchild')], ['shop', 'child']);
  await done('branch-of-a-branch');
  await page.getByRole('combobox', { name: 'Project' }).selectOption({ label: 'shop / child / grandchild' });
  await sees('The audit log has your visit.');
  await sees('keeper~grandchild:PASSWORD@');
  await page.getByRole('combobox', { name: 'Project' }).selectOption('shop');
  await sees('Project shop');
  await go('Branches');
  await sees('keeper~grandchild@', row('grandchild'));
  await press('Connect grandchild');
  await sees('keeper~grandchild:PASSWORD@', page.getByRole('dialog'));
  await press('S3 and DynamoDB');
  await sees(`${given.origin}/_project/grandchild`);
}

await runSteps(signsInAndOut, takesACertificate, everyPageAsMonitor, everyPageWithoutRights, everyPageOnAPhone, timesHaveAZone, everyKeyIsReachable,
  figuresAreTrue, sizesSayWhatGoesNext, noPercentileExceedsTheLongest, aRefreshKeepsThePlace, branchesKnowTheirParent);
