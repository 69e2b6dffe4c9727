// Starts Debian's Chromium, which can then reach loopback and nothing else; and finds what does not fit a page.
// SPDX-License-Identifier: Apache-2.0
/* global document, innerWidth */
import { chromium } from 'playwright-core';

export const launch = () => chromium.launch({
  executablePath: '/usr/bin/chromium',
  args: ['--no-sandbox', '--disable-background-networking', '--disable-component-update', '--no-proxy-server', '--no-pings',
    '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
});

/** On the page for signing in. A cluster without users has a button that leads there. */
export async function signIn(page, user, password, isOptional = false) {
  if (isOptional) await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByLabel('User', { exact: true }).fill(user);
  await page.getByLabel('Password').fill(password);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.locator('#account').getByText(user).waitFor({ state: 'attached' });
}

/** Opens a page from the menu, which on a phone has to be opened first. */
export async function openPage(page, name) {
  if (await page.getByRole('button', { name: 'Menu', expanded: false }).isVisible()) await page.getByRole('button', { name: 'Menu' }).click();
  await page.getByRole('navigation').getByRole('link', { name, exact: true }).click();
  await page.getByRole('heading', { name, level: 1 }).waitFor();
}

/** The beginnings of the texts of those parts of the page that are wider than their room. On a phone, tables may scroll. */
export const overflowing = page => page.evaluate(() => [...document.querySelectorAll(`html, aside, .card${innerWidth > 760 ? ', .scroll' : ''}`)]
  .filter(element => element.scrollWidth > element.clientWidth).map(element => element.innerText.slice(0, 80)));
