// ESLint's recommended rules, for scripts that run in Node.js.
// SPDX-License-Identifier: Apache-2.0
import js from '@eslint/js';
import globals from 'globals';

export default [js.configs.recommended, { languageOptions: { globals: globals.node } }];
