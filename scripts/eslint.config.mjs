// Lints of the repository's JavaScript, tests included. What tsconfig.json covers has types, which some of the lints need.
import js from "@eslint/js";
import globals from "globals";
import { parser, plugin } from "typescript-eslint";

export default [
  { ignores: ["**/.venv/"] },
  js.configs.recommended,
  {
    languageOptions: { globals: globals.node },
    linterOptions: { reportUnusedDisableDirectives: "error" },
    rules: {
      "array-callback-return": "error",
      eqeqeq: ["error", "always", { null: "ignore" }],
      "no-self-compare": "error",
      "no-shadow": "error",
      "no-template-curly-in-string": "error",
      "no-unmodified-loop-condition": "error",
      "no-unreachable-loop": "error",
      "no-unused-vars": ["error", { argsIgnorePattern: "^_", varsIgnorePattern: "^_" }],
      "no-var": "error",
      "object-shorthand": "error",
      "prefer-const": "error",
    },
  },
  // the operator's page, and what is evaluated in it
  { files: ["node/interfaces/api/page/*.mjs", "scripts/page.d/{browser,check,demands,changes,moving,opening,picture,truthful}.mjs"], languageOptions: { globals: globals.browser } },
  {
    ignores: ["**/test/**"],
    languageOptions: { parser, parserOptions: { project: "tsconfig.json", tsconfigRootDir: import.meta.dirname } },
    plugins: { types: plugin },
    rules: {
      "types/await-thenable": "error",
      "types/no-floating-promises": "error",
      "types/no-unnecessary-type-assertion": "error",
    },
  },
];
