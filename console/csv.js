// Results as CSV files, in which a spreadsheet finds no formula.
// SPDX-License-Identifier: Apache-2.0
import { download } from './download.js';

const NUMBER = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/;
const FORMULA = /^\s*[=+\-@＝＋－＠]|^[\t\r\n]/;

/** An apostrophe makes a spreadsheet take the field as text. NULL is an empty field without quotes. */
function field(text) {
  if (text === null || NUMBER.test(text)) return text ?? '';
  return `"${FORMULA.test(text) ? "'" : ''}${text.replaceAll('"', '""')}"`;
}

export function downloadCsv(name, rows) {
  const text = rows.map(row => `${row.map(field).join(',')}\r\n`).join('');
  download(name, new Blob(['\ufeff', text], { type: 'text/csv' })); // without the mark, Excel assumes no UTF-8
}
