// Starts Debian's Chromium, which can then reach loopback and nothing else; and finds what does not fit a page.
// SPDX-License-Identifier: Apache-2.0
/* global document */
import { chromium } from 'playwright-core';

export const launch = () => chromium.launch({
  executablePath: '/usr/bin/chromium',
  args: ['--no-sandbox', '--disable-background-networking', '--disable-component-update', '--no-proxy-server', '--no-pings',
    '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
});

/** The beginnings of the texts of those parts of the page that are wider than their room. */
export const overflowing = page => page.evaluate(() => [...document.querySelectorAll('html, aside, .card, .scroll')]
  .filter(element => element.scrollWidth > element.clientWidth).map(element => element.innerText.slice(0, 80)));
