// Package workdir resolves relative paths as the operating system does. Start with Abs.
package workdir
