// The lint copies this file to the folder in which it installs package.json.
import js from '@eslint/js';
import globals from 'globals';
import ts from 'typescript-eslint';

export default [
  { files: ['**/!(*.*)'] }, // scripts without an extension
  js.configs.recommended,
  ...ts.configs.recommended,
  {
    languageOptions: { globals: globals.node },
    rules: {
      '@typescript-eslint/no-unused-vars': [
        'error',
        { argsIgnorePattern: '^_', varsIgnorePattern: '^_' },
      ],
    },
  },
  { files: ['**/*.{js,cjs}'], rules: { '@typescript-eslint/no-require-imports': 'off' } },
];
