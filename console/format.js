// Numbers and times as people read them.
// SPDX-License-Identifier: Apache-2.0

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });

export const count = number => whole.format(number);
export const decimal = number => short.format(number);
export const counted = (number, noun) => `${count(number)} ${noun}${number === 1 ? '' : 's'}`;
export const moment = time => new Date(time).toLocaleString([], { dateStyle: 'medium', timeStyle: 'long' });
export const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;

export function bytes(number) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  const power = Math.min(Math.floor(Math.log2(Math.max(number, 1)) / 10), units.length - 1);
  const scaled = number / 1024 ** power;
  return `${(scaled < 1000 ? short : whole).format(scaled)} ${units[power]}`;
}

export function duration(milliseconds) {
  const units = [['days', 86400000], ['h', 3600000], ['min', 60000], ['s', 1000]];
  const [name, size] = units.find(([, size]) => milliseconds >= 2 * size) ?? ['ms', 1];
  return `${short.format(milliseconds / size)} ${name}`;
}

export const durationOrDash = milliseconds => milliseconds == null ? '–' : duration(milliseconds);

const escaped = byte => `\\x${byte.toString(16).padStart(2, '0')}`;

/** The node sends bytes in hex. UTF-8 is shown as text, and anything else with escapes. */
export function textOf(hex) {
  const data = Uint8Array.from(hex.match(/../g) ?? [], pair => parseInt(pair, 16));
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(data, { stream: data.length > 1000 }); // a long one may be cut
    return text.replace(/[^\P{Cc}\n\t]/gu, control => escaped(control.codePointAt(0)));
  } catch {
    return Array.from(data, byte => byte >= 32 && byte < 127 ? String.fromCharCode(byte) : escaped(byte)).join('');
  }
}

/** Each row has the `total` of the list. */
export function shownOf(rows, noun) {
  const total = Number(rows[0]?.total ?? 0);
  return total > rows.length ? `the first ${count(rows.length)} by name, of ${counted(total, noun)}` : counted(total, noun);
}
