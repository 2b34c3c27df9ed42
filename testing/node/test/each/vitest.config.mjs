export default { test: { setupFiles: "weir-testing/vitest" } };
