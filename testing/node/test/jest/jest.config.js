module.exports = { globalSetup: "weir-testing/global-setup", setupFilesAfterEnv: ["weir-testing/jest"] };
