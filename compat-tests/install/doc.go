// Package install installs Weir in each way that the manual names, and runs the README's quick
// start with the result, outside of any checkout. It contains only tests, which make compat runs.
package install
