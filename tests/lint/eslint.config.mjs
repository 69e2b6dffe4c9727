// ESLint's recommended rules, for scripts that run in Node.js and for the console.
// SPDX-License-Identifier: Apache-2.0
import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  { ignores: ['console/*'], languageOptions: { globals: globals.node } },
  { files: ['console/*'], languageOptions: { globals: globals.browser } },
];
