// Creates, enters, branches, resets, drops and brings back projects, as users with different rights. full/project_actions_test.py
// prepares the cluster.
// SPDX-License-Identifier: Apache-2.0
/* global window, location */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { launch, overflowing, signIn } from './browser.mjs';

const { binary, address, password, shopPassword, holder, screenshots } = JSON.parse(process.argv[2]);
const ACTIONS = /^(New project|Open |Branch |Reset |Drop |Undo |End session )/;
const browser = await launch(), problems = [];
let page, authorization;

async function logIn(username, secret, options = {}) {
  await page?.context().close();
  page = await (await browser.newContext({ viewport: { width: 1280, height: 800 }, ...options })).newPage();
  page.setDefaultTimeout(Number(process.env.CAIRN_BROWSER_TIMEOUT_MS ?? 120000));
  page.on('pageerror', error => problems.push(error.stack));
  await page.goto(`http://${address}/`);
  await signIn(page, username, secret);
  authorization = `Basic ${btoa(`${username}:${secret}`)}`;
}

const ROOT = { CAIRN_ADDRESS: address, CAIRN_USER: 'root', CAIRN_PASSWORD: password };
const cairn = (variables, ...words) => execFileSync(binary, words, { env: { ...process.env, ...variables }, encoding: 'utf8' });
const variablesOf = text => Object.fromEntries(text.trim().split('\n').map(line => line.split(/=(.*)/s, 2)));
const sees = (text, within = page) => within.getByText(text).locator('visible=true').first().waitFor();
const go = name => page.getByRole('navigation').getByRole('link', { name, exact: true }).click();
const button = name => page.getByRole('button', { name, exact: true });
const dialog = () => page.getByRole('dialog');
const switcher = () => page.getByRole('combobox', { name: 'Project' });
const actions = () => page.getByRole('button', { name: ACTIONS });

async function done(name) {
  assert.deepEqual([problems, await page.locator('main img, dialog img').count(), await page.evaluate(() => window.injected)], [[], 0, undefined]);
  if (screenshots) await page.screenshot({ path: `${screenshots}/${name}.png` });
  assert.deepEqual(await overflowing(page), [], name);
}

async function act(opener, verb, name) {
  await button(opener).click();
  if (name) await dialog().getByLabel('Name', { exact: true }).fill(name);
  await done(verb);
  await button(verb).click();
  await button(verb).waitFor({ state: 'detached' });
}

async function newLogin() {
  await sees('Save this now.');
  const variables = variablesOf(await dialog().getByLabel('Connection strings').textContent());
  await done('credentials');
  await button('Done').click();
  return variables;
}

const statusOf = (verb, body) => page.evaluate(async ([path, text, login]) => (await fetch(location.origin + path,
  { method: 'POST', headers: { 'Content-Type': 'application/json', Authorization: login }, body: text })).status,
[`/api/projects/${verb}`, JSON.stringify(body), authorization]);

async function isRefused(...verbs) {
  const bodies = { branch: { name: 'more', project: 'shop' }, reset: { name: 'pr42' }, 'drop-branch': { name: 'pr42' }, create: { name: 'more' } };
  for (const verb of verbs) assert.ok([403, 404].includes(await statusOf(verb, bodies[verb] ?? { name: 'shop' })), verb);
}

async function manage() {
  await logIn('root', password);
  await page.getByRole('heading', { name: 'Projects', level: 1 }).waitFor();
  await sees('of 1 GiB', page.getByRole('region', { name: 'Project shop' }));
  await button('New project').click();
  await dialog().getByLabel('Name').fill('shop');
  await button('Create').click();
  await sees('already exists', dialog());
  await button('Cancel').click();
  await act('New project', 'Create', 'blog');
  const blog = await newLogin();
  cairn(blog, 'query', 'SET', 'k', 'parent');
  await act('Branch blog', 'Create branch', 'draft');
  const draft = await newLogin();
  cairn(draft, 'query', 'SET', 'k', 'changed');
  await act('Reset draft', 'Reset branch');
  assert.match(cairn(draft, 'query', 'GET', 'k'), /parent/);
  await act('Drop draft', 'Drop branch');
  await act('Drop blog', 'Drop project');
  await button('Undo blog').waitFor();
  assert.equal(await switcher().inputValue(), '');
  await done('projects');
  await act('Undo blog', 'Undo the drop', 'journal');
  await button('Open journal').waitFor();
  assert.match(cairn({ ...blog, CAIRN_USER: 'app~journal' }, 'query', 'GET', 'k'), /parent/);

  const printed = variablesOf(cairn(ROOT, 'project', 'credentials', 'journal'));
  const renewed = text => text.replace(/(~|_project\/)blog/, '$1journal').replace(blog.PGPASSWORD, printed.PGPASSWORD)
    .replace(blog.AWS_ACCESS_KEY_ID, printed.AWS_ACCESS_KEY_ID).replace(blog.AWS_SECRET_ACCESS_KEY, printed.AWS_SECRET_ACCESS_KEY);
  assert.deepEqual(Object.fromEntries(Object.entries(blog).map(([name, value]) => [name, renewed(value)])), printed);
}

/** Each of two nodes has about 20 connections, and may have 50. */
async function drawsAccounts() {
  await page.getByRole('img', { name: /^Connections, busiest node: [45]\d % of the limit/ }).waitFor();
  await page.getByRole('img', { name: 'Spilled, busiest node: 0 % of the limit' }).waitFor();
  await page.getByRole('img', { name: 'Stored: 0 % of the limit' }).waitFor();
  await done('accounts');
}

async function oversee() {
  await go('Sessions');
  await sees('<img src=x', page.getByRole('row').filter({ hasText: String(holder) }).filter({ hasText: 'shop' }));
  await done('sessions');
  await go('Statements');
  await sees('marker_shop');
  await go('Locks and slots');
  await button('Drop slot feed of shop').waitFor();
  await button(`End session ${holder}`).waitFor();
  await sees('<img src=x');
  await done('locks');
  await act(`End session ${holder}`, 'End session');
  await sees('No transaction holds a lock.');
  await act('Drop slot feed of shop', 'Drop slot');
  await sees('No project has a replication slot.');
}

async function visit() {
  await switcher().selectOption('shop');
  await sees('This node keeps no audit log.');
  await sees('app~shop:PASSWORD@');
  await button('Reset pr42').waitFor();
  assert.equal(await switcher().inputValue(), 'shop');
  await done('dashboard');
  await go('Files');
  await page.getByRole('link', { name: 'texts/' }).click();
  await button('note').click();
  const [download] = await Promise.all([page.waitForEvent('download'), button('Download').click()]);
  assert.equal(readFileSync(await download.path(), 'utf8'), 'of shop');
  await go('SQL');
  await page.getByRole('textbox').fill('SELECT current_user, count(*) FROM marker_shop');
  await button('Run').click();
  await sees('cairn-operator.root', page.getByRole('cell'));
  await page.getByRole('textbox').fill('CREATE TABLE strayed ()');
  cairn(ROOT, 'project', 'leave', 'shop');
  await button('Run').click();
  await sees('You are not in project shop.');
  assert.doesNotMatch(cairn(ROOT, 'sql', 'SELECT tablename FROM pg_tables'), /strayed/);
  await switcher().selectOption({ label: 'shop / pr42' });
  await sees('it counts against the share of shop');
  await button('Back to the cluster').click();
  await button('New project').waitFor();
}

async function lesserRights() {
  await logIn('app~shop', shopPassword, { colorScheme: 'dark' });
  await drawsAccounts();
  await act('Branch shop', 'Create branch', 'mine');
  await newLogin();
  await act('Reset mine', 'Reset branch');
  await done('own-dashboard');
  await act('Drop mine', 'Drop branch');
  assert.equal(await switcher().count() + await page.getByRole('link', { name: /^(Projects|Locks and slots)$/ }).count(), 0);
  await isRefused('create', 'drop', 'undo', 'enter');

  await logIn('clerk~shop', password, { viewport: { width: 420, height: 800 } });
  await sees('Only a user with the role admin sees branches.');
  await sees('clerk~shop:PASSWORD@');
  await sees('Running time');
  assert.equal(await page.getByText('Connections').count(), 0);
  assert.equal(await actions().count(), 0);
  await done('narrow');
  await isRefused('create', 'drop', 'undo', 'enter', 'branch', 'reset', 'drop-branch');

  await logIn('watcher', password);
  await page.getByRole('heading', { name: 'Overview', level: 1 }).waitFor();
  await go('Projects');
  await sees('This page needs the role admin');
  assert.equal(await actions().count() + await switcher().count() + await page.getByRole('link', { name: 'Locks and slots' }).count(), 0);
  await isRefused('create', 'drop', 'undo', 'enter', 'branch', 'reset', 'drop-branch');
  assert.doesNotMatch(cairn(ROOT, 'project', 'list'), /more/);
}

for (const step of [manage, drawsAccounts, oversee, visit, lesserRights]) await step();
await browser.close();
