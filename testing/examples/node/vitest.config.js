export default {
  test: {
    setupFiles: "weir-testing/vitest",
    // With its default configs, KafkaJS takes 5 seconds to disconnect a consumer.
    testTimeout: 60_000,
    hookTimeout: 60_000,
  },
};
