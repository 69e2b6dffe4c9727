// How fast counters grow, from their readings while a page is open.
// SPDX-License-Identifier: Apache-2.0
import { decimal } from './format.js';

const WINDOW_MS = 20000;
const LEAST_MS = 1000;

/** Returns a function that takes a counter's name and value, and gives its growth a second as text. */
export function rateMeter() {
  const readings = new Map();
  return (name, value) => {
    const time = performance.now();
    const kept = [...(readings.get(name) ?? []).filter(each => each.value <= value), { time, value }];
    while (kept.length > 2 && kept[1].time < time - WINDOW_MS) kept.shift();
    readings.set(name, kept);
    return time - kept[0].time < LEAST_MS ? '…' : decimal(1000 * (value - kept[0].value) / (time - kept[0].time));
  };
}
