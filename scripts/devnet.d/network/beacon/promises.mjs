// Node.js 20 lacks one function that the libp2p libraries use while they load; imported before them.
if (!("withResolvers" in Promise)) {
  Object.assign(Promise, {
    withResolvers() {
      const parts = {};
      const promise = new Promise((resolve, reject) => Object.assign(parts, { resolve, reject }));
      return { promise, ...parts };
    },
  });
}
