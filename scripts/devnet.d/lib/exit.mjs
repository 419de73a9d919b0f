/**
 * Ends a background program with code 0 on SIGTERM or SIGINT, after `flush`.
 * @param {() => unknown} [flush]
 */
export function exitOnSignal(flush) {
  for (const name of ["SIGTERM", "SIGINT"]) {
    process.once(name, async () => {
      await flush?.();
      process.exit(0);
    });
  }
}
