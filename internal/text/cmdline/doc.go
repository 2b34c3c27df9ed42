// Package cmdline builds the commands that errors and hints suggest. They can be pasted into a POSIX
// shell, specify the user's cluster, and contain no password of a URL. A check in internal/repo/lint
// rejects commands that are built with Sprintf.
package cmdline
