export default { test: { include: ["*.test.mjs"], globalSetup: "weir-testing/global-setup", setupFiles: "weir-testing/vitest" } };
