// Scripts outside the project make their keystores through this path.
export * from "../network/setup/validators.mjs";
