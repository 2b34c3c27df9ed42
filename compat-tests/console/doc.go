// Package console opens Weir's web console in Chromium, as a new user does: every page and every
// action, in both themes, on a desktop and on a telephone. It contains only tests, which make
// compat runs. Without Chromium they are skipped.
//
// With WEIR_SCREENSHOTS set to the absolute path of a folder, the tests keep a picture of each page
// there. The manual's pictures are crops of four: docs/console.png of group-light-1280.png, and in
// docs/test/console, topics.png of topics-light-1280.png, flow.png of flow-light-1280.png and records.png of
// list-dark-1280.png.
package console
